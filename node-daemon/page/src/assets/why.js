// The panel that explains a resource or node: the reason first, then what it rests on.

/** @import { Change } from "./changes.js" */
/** @import { Child } from "./dom.js" */
/** @import { Graph } from "./graph.js" */
/** @import { Model } from "./model.js" */
import { address, go, link, tryChange } from "./address.js";
import { Query } from "./api.js";
import { forApi } from "./changes.js";
import { control, h } from "./dom.js";
import { graph } from "./graph.js";
import { flat } from "./model.js";
import { answered, button, command, explained, folded, joined, name, prose, status } from "./parts.js";
import { placesInWords } from "./resources.js";
import { isOpen, setOpen, ui } from "./store.js";
import { baseId, capital, count, listed } from "./words.js";

/**
 * @typedef {{node: string, score: string, verdict: string, parts: {change: string, text: string, constraint?: string}[]}} Ranked
 * @typedef {{id: string, summary: string, remarks: string[], nodes: Ranked[]}} Placed
 * @typedef {object} Why
 * @property {string} id
 * @property {string} kind
 * @property {string} summary
 * @property {string | null} reason
 * @property {string[]} points
 * @property {{text: string, command: string}[]} remedies
 * @property {{actions: string, blocked: boolean, because: string[]}[]} steps
 * @property {{id: string, agent: string, parameters: [string, string][]}[]} primitives
 * @property {Placed[]} placements
 * @property {Graph | null} graph
 */

/** @type {Query<Why>} */
const query = new Query();

const FAULTS = ["resource-blocked", "resource-multiple-active", "resource-failed"];

/**
 * `#4 web_stop_0` becomes `stop web`.
 * @param {string} keys
 */
const actionsInWords = (keys) =>
  keys.replace(
    /#\d+ (\S+?)_(migrate_to|migrate_from|clear_failcount|[a-z-]+)_\d+(?=[ ,]|$)/g,
    (_, resource, action) => `${action.replace("_", " ")} ${resource}`,
  );

/** @param {string} title @param {...Child} content */
const part = (title, ...content) => h("section", { key: title }, h("h3", {}, title), content);

/** @param {string[]} texts */
const points = (texts) =>
  texts.length > 0 &&
  h(
    "ul.points",
    {},
    texts.map((text) => h("li", {}, prose(text))),
  );

/** @param {Why} why */
function definition({ id, primitives }) {
  const [shown, more] = folded("primitives", primitives, 4, "resources");
  return (
    shown.length > 0 &&
    part(
      "Agent and parameters",
      shown.map((one) => {
        const [parameters, rest] = folded(
          `parameters ${one.id}`,
          one.parameters,
          primitives.length > 1 ? 3 : 10,
          "parameters",
        );
        return h(
          "div.definition",
          { key: one.id },
          h(
            "p",
            {},
            one.id !== baseId(id) && [h("b.name", {}, one.id), " "],
            h("code.name", {}, one.agent),
            parameters.length === 0 && h("span.faint", {}, " has no parameters"),
          ),
          parameters.length > 0 &&
            h(
              "dl",
              {},
              parameters.map(([key, value]) => [h("dt", {}, key), h("dd", {}, prose(value))]),
            ),
          rest,
        );
      }),
      more,
    )
  );
}

/**
 * Nodes whose scores have the same parts share a row.
 * @param {Placed} placed
 */
function ranking({ id, nodes }) {
  /** @type {Map<string, Ranked[]>} */
  const alike = new Map();
  for (const node of nodes) {
    const key = JSON.stringify({ ...node, node: null });
    if (!alike.get(key)?.push(node)) alike.set(key, [node]);
  }
  const value = (/** @type {Ranked[]} */ [{ score, verdict }]) =>
    verdict === "chosen" ? 2e6 : Number(score.replace("INFINITY", "1e6"));
  const [shown, more] = folded(
    `scores ${id}`,
    [...alike.values()].sort((a, b) => value(b) - value(a)),
    4,
    "scores",
  );
  return [
    h(
      "dl.scores",
      {},
      shown.map((same) => {
        const { score, verdict, parts } = same[0];
        const names = listed(
          same.slice(0, 6).map(({ node }) => node),
          same.length,
        );
        return h(
          "div",
          {},
          h("dt", {}, score),
          h(
            "dd",
            {},
            h("b", {}, prose(names)),
            " ",
            verdict === "chosen" ? status("ok", "chosen") : h("span.faint", {}, verdict),
            parts.map(({ change, text, constraint }) =>
              h("p.faint", {}, prose(`${change} ${text}`), constraint && [" ", name(`[${constraint}]`)]),
            ),
          ),
        );
      }),
    ),
    more,
  ];
}

/** @param {Why} why */
function scores({ id, placements, reason }) {
  const scored = placements.filter((placed) => placed.nodes.length > 0);
  const [shown, more] = folded("placements", scored, 5, "resources");
  return (
    shown.length > 0 &&
    part(
      "Scores",
      shown.map((placed, index) => {
        const [key, isAsked] = [`placement ${id} ${placed.id}`, placed.id === id];
        const open = isAsked || isOpen(key, index === 0);
        const toggle = { type: "button", "aria-expanded": open, onclick: () => setOpen(key, !open) };
        return h(
          "div",
          { key },
          !isAsked && h("button.disclose", toggle, h("span", {}, h("b", {}, placed.id), ` ${placed.summary}`)),
          open && [ranking(placed), points(placed.remarks.filter((text) => text !== reason))],
        );
      }),
      more,
    )
  );
}

/** @param {Why} why */
function pending({ steps }) {
  const [shown, more] = folded("causes", steps, 3, "causes");
  return (
    shown.length > 0 &&
    part(
      "Pending actions",
      shown.map(({ actions, blocked, because }) =>
        h(
          "div.definition",
          {},
          h("p", {}, blocked && [status("bad", "Blocked"), " "], prose(actionsInWords(actions))),
          points(because.map((text) => `because ${text}`)),
        ),
      ),
      more,
    )
  );
}

/** @param {string} text @param {Change} change */
const choice = (text, change) => button(text, () => tryChange(change));

/** @param {Why} why @param {Model} model */
function choices({ id, kind }, { cluster, byId }) {
  if (kind === "node") {
    const node = cluster.nodes.find((known) => known.name === id);
    if (node?.kind !== "member" && node?.kind !== "remote") return [];
    if (["offline", "unclean"].includes(node.state)) return [choice("it joins", ["node-joins", id])];
    return [
      choice("it fails", ["node-fails", id]),
      node.state === "standby"
        ? choice("it leaves standby", ["unstandby", id])
        : choice("it enters standby", ["standby", id]),
    ];
  }
  const rows = flat(flat(cluster.resources).filter((row) => row.id === id || row.name === id));
  const failures = rows
    .filter((row) => row.kind === "primitive")
    .flatMap((row) =>
      Object.keys(row.on).map((node) => choice(`${row.name} fails on ${node}`, ["resource-fails", row.name, node])),
    );
  const [role, text] =
    byId.get(id)?.state === "Disabled" ? ["Started", "it is enabled"] : ["Stopped", "it is disabled"];
  const active = [...new Set(rows.flatMap((row) => Object.keys(row.on)))];
  const bans = active.slice(0, 2).map((node) => choice(`it is banned from ${node}`, ["ban", baseId(id), node]));
  return [...failures.slice(0, 3), ...bans, choice(text, ["meta", baseId(id), "target-role", role])];
}

/** @param {Why} why @param {Model} model */
function constraints({ id, graph }, { cluster }) {
  const family = flat(cluster.resources.filter((row) => row.id === graph?.subject));
  const names = new Set([baseId(id), ...family.map((row) => baseId(row.id))]);
  const own = cluster.constraints.filter(({ resources }) => resources.some((one) => names.has(one)));
  const [shown, more] = folded("constraints", own, 5, "constraints");
  return [
    shown.map(({ id, text, weight }) => {
      const onchange = (/** @type {Event} */ event) =>
        tryChange(["constraint", id, weight?.name ?? "", control(event).value]);
      return h(
        "div.setting",
        { key: id },
        h("span", {}, prose(text), " ", h("span.faint.name", {}, `[${id}]`)),
        weight &&
          h("input", { value: weight.value, "aria-label": `${weight.name} of ${id}`, title: weight.name, onchange }),
        choice("is removed", ["no-constraint", id]),
      );
    }),
    more,
  ];
}

/** @param {Why} why @param {Model} model @param {boolean} isHypothetical */
function explanation(why, model, isHypothetical) {
  const host = why.kind === "node" ? model.hosts.find((known) => known.name === why.id) : undefined;
  const hasLinks = host && !isHypothetical;
  const [active, more] = folded("active", host?.items ?? [], 30, "resources");
  // The scheduler's reason is about the choice of a node, which is not the news about a failed resource.
  const own = new Set(flat(model.cluster.resources.filter((row) => row.id === why.id)).map((row) => row.name)).add(
    why.id,
  );
  const fault =
    !isHypothetical &&
    why.kind !== "node" &&
    model.health?.findings.find(({ code, subject }) => FAULTS.includes(code) && own.has(subject));
  const tries = choices(why, model);
  const hasRecord = ui.source !== "file" && ["node", "primitive"].includes(why.kind);
  return [
    [
      fault && `${fault.title}. ${fault.reason}`,
      why.reason ?? (why.kind === "node" ? `${capital(why.summary.slice(why.id.length + 2))}.` : why.summary),
    ]
      .flatMap((text) => text || [])
      .map((text, index) => h(index ? "p" : "p.lead", {}, prose(text))),
    // The last point about a node lists its resources.
    points(hasLinks ? why.points.slice(0, -1) : why.points),
    why.remedies.map((remedy) => h("div.definition", {}, h("p.faint", {}, `${remedy.text}:`), command(remedy.command))),
    hasRecord &&
      h("p", {}, h("a.plain", link({ view: "incidents", of: baseId(why.id), id: "" }), "Show its incidents")),
    hasLinks &&
      part(
        count(host.items.length, "active resource"),
        h(
          "p",
          {},
          joined(
            active.map((item) =>
              explained(item.id, item.kind === "replica" ? item.key.replace("/", " replica ") : item.id),
            ),
          ),
        ),
        more,
      ),
    hasLinks &&
      host.guests.length > 0 &&
      part(count(host.guests.length, "guest node"), h("p", {}, joined(host.guests.map((guest) => explained(guest))))),
    pending(why),
    definition(why),
    why.graph && why.graph.edges.length > 0 && part("Ordering and colocation", graph(why.graph, model)),
    scores(why),
    tries.length > 0 && part("What if", h("div.buttons", {}, tries), why.kind !== "node" && constraints(why, model)),
  ];
}

/**
 * @param {Model} model
 * @param {Change[]} changes those of the what-if, while that is shown
 * @param {Child} banner a warning that the panel would cover
 */
export function why(model, changes, banner) {
  const { id } = address;
  query.read("/api/why", { body: { id, changes: forApi(changes) } });
  const [item, host] = [model.byId.get(id), model.hosts.find((known) => known.name === id)];
  const state = host
    ? status(host.tone, capital(host.state))
    : item &&
      h("span", {}, status(item.tone, item.state), item.places.length > 0 && [" on ", placesInWords(item.places)]);
  return h(
    "aside",
    { id: "why", key: id, tabindex: 0, "aria-labelledby": "why-title" },
    banner,
    h(
      "div.panel-head",
      {},
      h("h2", { id: "why-title" }, id),
      query.value && h("span.tag", {}, query.value.kind),
      button("Close", () => go({ id: "" })),
    ),
    h("p.buttons", {}, changes.length ? status("busy", "As it would be after the changes") : state),
    answered(query, "Asking the scheduler…", (answer) => explanation(answer, model, changes.length > 0)),
  );
}
