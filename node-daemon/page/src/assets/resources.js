// The table of resources: each with its state and nodes in words, and a column for each node where those fit.

/** @import { View } from "./dom.js" */
/** @import { Item, Model, Place } from "./model.js" */
import { address, go } from "./address.js";
import { h } from "./dom.js";
import { roving } from "./keyboard.js";
import { flat, hasProblem, matches } from "./model.js";
import { card, joined, mark, name, status } from "./parts.js";
import { isOpen, setOpen, ui } from "./store.js";
import { count } from "./words.js";

/** @typedef {{item: Item, depth: number, open: boolean}} Line */

/** With at most this many resources and members, groups start expanded. */
const FEW = 30;
const NAMED_NODES = 3;
/** Widths in pixels. */
const [STATE, INDENT, PADDING, DOT, LONGEST_UPRIGHT] = [164, 20, 24, 24, 120];
/** The least height of a row, in pixels. */
const ROW = 28;

const ruler = document.createElement("canvas").getContext("2d");
if (ruler) ruler.font = `600 13px ${getComputedStyle(document.body).fontFamily}`;

/**
 * The width of the longest text, with a margin for wider letters.
 * @param {string[]} texts
 */
function widthOf(texts) {
  const longest = texts.reduce((a, b) => (b.length > a.length ? b : a), "");
  return Math.ceil((ruler?.measureText(longest).width ?? longest.length * 9) * 1.05);
}

/**
 * The columns that fit. Name, state and nodes always do.
 * @param {Model} model
 */
function columns({ byId, hosts }) {
  const items = [...byId.values()];
  const names = hosts.map((host) => host.name);
  const nodeWidth = widthOf(names);
  const depth = items.some((item) => item.parts.some((part) => part.parts.length)) ? 3 : 2;
  const nameWidth = Math.min(
    Math.max(widthOf(items.map((item) => item.name)) + depth * INDENT + PADDING, 170),
    ui.width * 0.4,
  );
  let left = ui.width - 2 * PADDING - nameWidth - STATE - Math.max(nodeWidth * 2 + 110, 230);
  const level = Math.max(nodeWidth + 16, 64);
  const upright = names.length * level > Math.min(left, 640);
  const cell = upright ? DOT : level;
  const hasMap = names.length * cell <= left && !(upright && nodeWidth > LONGEST_UPRIGHT);
  if (hasMap) left -= names.length * cell;
  const typeWidth = Math.min(widthOf(items.map((item) => item.type)) + PADDING, 340);
  const hasType = typeWidth <= left;
  const template = [`${nameWidth}px ${STATE}px minmax(0, 1fr)`, hasType && `${typeWidth}px`, hasMap && "auto"];
  const style = {
    "--columns": template.filter(Boolean).join(" "),
    "--cell": `${cell}px`,
    "--nodes": String(names.length),
  };
  return { hasType, upright, style, map: hasMap ? new Map(names.map((node, index) => [node, index + 1])) : null };
}

/** @param {Item} item */
function isFound(item) {
  const places = item.places.flatMap((place) => [place.node, place.guest ?? ""]);
  return matches(address.search, [item.name, item.type, item.state, ...item.warnings, ...places]);
}

/**
 * The rows to show. A resource that only contains a match is expanded down to it.
 * @param {Model} model
 */
function lines({ items, byId }) {
  /** @type {(item: Item, depth: number, isInMatch: boolean) => Line[]} */
  function of(item, depth, isInMatch) {
    if (address.problems && !hasProblem(item)) return [];
    const isMatch = isInMatch || !address.search || isFound(item);
    const byDefault = !isMatch || (item.kind === "group" && depth === 0 && byId.size <= FEW);
    const open = isOpen(`row ${item.key}`, byDefault);
    const parts = open || !isMatch ? item.parts.flatMap((part) => of(part, depth + 1, isMatch)) : [];
    return isMatch || parts.length ? [{ item, depth, open }, ...(open ? parts : [])] : [];
  }
  return items.flatMap((item) => of(item, 0, false));
}

/** @param {Place[]} places @param {number} nodes the number of all nodes */
export function placesInWords(places, nodes = 0) {
  const note = (/** @type {Place} */ { guest, role, tone, state }) =>
    [
      guest && `in ${guest}`,
      places.some((other) => other.tone === "ok") &&
        places.length > 1 &&
        (tone !== "ok" || role === "Promoted") &&
        state.toLowerCase(),
    ]
      .filter(Boolean)
      .join(", ");
  if (places.length === nodes && nodes > NAMED_NODES && !places.some(note)) return `all ${nodes} nodes`;
  const shown = places.length > NAMED_NODES + 1 ? places.slice(0, NAMED_NODES - 1) : places;
  return [
    joined(shown.map((place) => name(note(place) ? `${place.node} (${note(place)})` : place.node))),
    shown.length < places.length && [" ", name(`and ${places.length - shown.length} more`)],
  ];
}

/** @param {Place} place */
const shape = ({ tone, role }) => (tone === "ok" && role === "Promoted" ? "promoted" : tone);

/** @type {{inputs: unknown[], view: View} | undefined} */
let last;

/**
 * The table is most of the page, so it is described again only if one of its inputs has changed.
 * @param {Model} model
 */
export function resources(model) {
  const { id, search, problems } = address;
  const [cursor, open] = [ui.cursor.get("resources"), JSON.stringify([...ui.open])];
  const inputs = [model, id, search, problems, ui.width, ui.isComplete, cursor, open];
  if (!last?.inputs.every((input, index) => input === inputs[index])) last = { inputs, view: table(model) };
  return last.view;
}

/** @param {Model} model */
function table(model) {
  const shown = lines(model);
  const { hasType, upright, style, map } = columns(model);
  const member = roving(
    "resources",
    shown.map(({ item }) => item.key),
  );
  /** @param {Line} line */
  function row({ item, depth, open }) {
    const toggle = (/** @type {Event} */ event) => {
      event.stopPropagation();
      setOpen(`row ${item.key}`, !open);
    };
    const attributes = {
      ...member(item.key),
      key: item.key,
      role: "row",
      "aria-level": depth + 1,
      "aria-expanded": item.parts.length ? open : null,
      "aria-selected": address.id === item.key,
      onclick: () => go({ id: item.id }),
    };
    const dots = item.places
      .filter((place) => map?.has(place.node))
      .map((place) =>
        h("span", { title: place.node, style: { "grid-column": String(map?.get(place.node)) } }, mark(shape(place))),
      );
    return h(
      "div.row",
      attributes,
      h("div", { role: "rowheader" }, h("span.fold", { onclick: item.parts.length ? toggle : null }), name(item.name)),
      h("div", { role: "gridcell" }, status(item.tone, item.state)),
      h(
        "div",
        { role: "gridcell" },
        item.places.length ? placesInWords(item.places, model.hosts.length) : h("span.faint", {}, "nowhere"),
        item.warnings.map((warning) => status("warn", warning)),
      ),
      hasType && h("div.faint", { role: "gridcell" }, item.type),
      map && h("div.map", { "aria-hidden": true }, dots),
    );
  }
  const head = h(
    "div.row.head",
    { role: "row" },
    ["Resource", "State", "Runs on", hasType && "Type"].map((text) => text && h("div", { role: "columnheader" }, text)),
    map &&
      h(
        "div.map",
        { "aria-hidden": true, "data-upright": upright },
        model.hosts.map((host) => h("span", { "data-tone": host.tone }, host.name)),
      ),
  );
  const total = model.items.length;
  const found = shown.filter(({ depth }) => depth === 0).length;
  const instances = flat(model.items).filter((item) => item.kind === "primitive").length;
  const all = count(total, "resource") + (instances === total ? "" : ` with ${count(instances, "instance")}`);
  const note = [
    h(
      "span",
      {},
      found === total ? `${all}. Select one to see why it is where it is.` : `${found} of ${count(total, "resource")}`,
    ),
    map && flat(model.items).some((item) => item.state === "Promoted") && status("promoted", "promoted"),
  ];
  const none =
    total === 0 ? "No resource is configured." : address.search ? "No resource matches." : "No resource has a problem.";
  return card(
    "resources",
    "Resources",
    note,
    shown.length === 0
      ? h("p.empty", {}, none)
      : h(
          "div.grid",
          { role: "treegrid", "aria-labelledby": "resources-title", "data-roving": "resources", style },
          head,
          shown.slice(0, ui.isComplete ? Infinity : innerHeight / ROW).map(row),
        ),
  );
}
