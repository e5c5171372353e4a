// A resource's constraints as a graph. Resources are stacked, so that long names and narrow screens fit; orderings
// are arrows on the left side, and colocations on the right.

/** @import { Model } from "./model.js" */
import { link } from "./address.js";
import { h } from "./dom.js";
import { folded, mark, prose } from "./parts.js";

/**
 * @typedef {{kind: string, primary: string, dependent: string, mandatory: boolean, text: string}} Edge
 * @typedef {{subject: string, resources: string[], edges: Edge[], complete: boolean}} Graph
 */

/**
 * Each edge with its rows and its distance from the boxes. Edges that overlap share a lane only if they branch from
 * the same resource and look alike.
 * @param {Edge[]} edges @param {string[]} resources
 */
function inLanes(edges, resources) {
  const spans = edges.map((edge) => {
    const [from, to] = [resources.indexOf(edge.primary), resources.indexOf(edge.dependent)];
    return {
      edge,
      from,
      to,
      top: Math.min(from, to),
      end: Math.max(from, to),
      trunk: `${edge.kind} ${edge.mandatory} ${from}`,
    };
  });
  const trunks = [...new Set(spans.map(({ trunk }) => trunk))].map((trunk) => {
    const own = spans.filter((span) => span.trunk === trunk);
    return { own, top: Math.min(...own.map(({ top }) => top)), end: Math.max(...own.map(({ end }) => end)), lane: 0 };
  });
  trunks.sort((a, b) => a.end - a.top - (b.end - b.top));
  return trunks.flatMap((trunk, index) => {
    // Edges leave a box below its middle and arrive above it, so a chain needs only one lane.
    const overlapping = trunks.slice(0, index).filter((other) => other.top < trunk.end && trunk.top < other.end);
    while (overlapping.some((other) => other.lane === trunk.lane)) trunk.lane++;
    return trunk.own.map((span) => ({ ...span, lane: trunk.lane }));
  });
}

/**
 * The arrows on one side. An ordering points at what waits; a colocation at what is followed.
 * @param {Edge[]} edges
 * @param {string[]} resources
 * @param {string} side
 */
function arrows(edges, resources, side) {
  const spans = inLanes(edges, resources);
  const lanes = Math.max(-1, ...spans.map(({ lane }) => lane)) + 1;
  return h(
    `div.${side}`,
    { "aria-hidden": true, style: { "--lanes": String(lanes) } },
    spans.map(({ edge, from, to, top, end, lane }) =>
      h("span.arrow", {
        title: edge.text,
        "data-kind": edge.kind,
        "data-optional": !edge.mandatory,
        "data-backwards": to < from,
        "data-tip": (edge.kind === "order") === to > from ? "end" : "top",
        style: { "--top": String(top), "--end": String(end), "--lane": String(lane) },
      }),
    ),
  );
}

/** @param {Graph} graph @param {Model} model */
export function graph({ subject, resources, edges, complete }, { byId }) {
  const boxes = resources.map((id) => {
    const item = byId.get(id);
    const isOnOne = item?.tone === "ok" && item.places.length === 1;
    return h(
      "li",
      { key: id },
      h(
        "a.box",
        { ...link({ id }), "aria-current": id === subject },
        mark(item?.tone ?? "unknown"),
        h("b", {}, id),
        h("span.faint", {}, isOnOne ? `on ${item.places[0].node}` : item?.state),
      ),
    );
  });
  const [orders, colocations] = [true, false].map((wanted) =>
    edges.filter((edge) => (edge.kind === "order") === wanted),
  );
  const has = (/** @type {string} */ kind) => edges.some((edge) => edge.kind === kind);
  const right = [has("together") && "runs with (arrow)", has("apart") && "avoids (bar)"].filter(Boolean).join(", ");
  const [shown, more] = folded("edges", edges, 6, "constraints");
  return [
    h("div.sides.faint", { "aria-hidden": true }, h("span", {}, has("order") && "starts before"), h("span", {}, right)),
    h(
      "div.graph",
      { style: { "--rows": String(resources.length) } },
      arrows(orders, resources, "left"),
      h("ul", {}, boxes),
      arrows(colocations, resources, "right"),
    ),
    h(
      "ul.points.faint",
      {},
      shown.map(({ text, mandatory }) => h("li", {}, prose(text), !mandatory && " (optional, dashed)")),
    ),
    more,
    !complete && h("p.faint", {}, "More distant resources are left out. Select one to continue from it."),
  ];
}
