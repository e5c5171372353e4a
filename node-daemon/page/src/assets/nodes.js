// A tile for each node, with its guests counted in it.

/** @import { Host, Model } from "./model.js" */
import { address, link } from "./address.js";
import { h } from "./dom.js";
import { roving } from "./keyboard.js";
import { matches } from "./model.js";
import { card, folded, mark } from "./parts.js";
import { ui } from "./store.js";
import { count } from "./words.js";

/** With more nodes, a tile has one line. */
const MANY = 24;
/** Up to this width, in pixels, nodes with a problem come first and the rest is folded. */
const NARROW = 700;

/** @param {Model} model */
export function nodes({ hosts, cluster }) {
  const found = hosts.filter(
    (host) => (!address.problems || host.tone !== "ok") && matches(address.search, [host.name, host.state]),
  );
  if (!found.length) return null;
  const problems = found.filter((host) => host.tone !== "ok");
  const [shown, more] =
    ui.width > NARROW
      ? [found, null]
      : folded(
          "nodes",
          [...problems, ...found.filter((host) => host.tone === "ok")],
          Math.max(problems.length, 6),
          "nodes",
        );
  const isDense = shown.length > MANY;
  const member = roving(
    "nodes",
    shown.map((host) => host.name),
  );
  /** @param {Host} host */
  function tile({ name, state, tone, remote, items, guests }) {
    const load = count(items.length, "resource") + (guests.length ? `, ${count(guests.length, "guest")}` : "");
    const facts = [
      (tone !== "ok" || hosts.length <= 8) && state,
      remote && "remote",
      (tone === "ok" || items.length > 0) && load,
    ];
    const text = facts.filter(Boolean).join(" · ");
    const attributes = {
      ...link({ id: name }),
      ...member(name),
      "data-node": name,
      "data-tone": tone,
      "aria-current": address.id === name,
      title: `${state}, ${load}`,
    };
    return h(
      "li",
      { key: name },
      h(
        "a.tile",
        attributes,
        mark(tone),
        h("b", {}, name, name === cluster.dc && [" ", h("span.tag", {}, "DC")]),
        isDense ? h("span.faint", {}, tone === "ok" ? items.length : state) : h("span.faint", {}, text),
      ),
    );
  }
  const states = [...new Set(hosts.map((host) => host.state))];
  const counts = states.map((state) => `${hosts.filter((host) => host.state === state).length} ${state}`).join(", ");
  const longest = Math.max(...shown.map((host) => host.name.length));
  const width = isDense
    ? `${longest + (states.length > 1 ? 11 : 9)}ch`
    : `max(${longest + 10}ch, ${hosts.length <= 8 && ui.width > NARROW ? 14 : 9}rem)`;
  return card(
    "nodes",
    "Nodes",
    counts + (isDense ? "; each with its number of resources" : ""),
    h("ul.tiles", { "data-dense": isDense, "data-roving": "nodes", style: { "--tile": width } }, shown.map(tile)),
    more,
  );
}
