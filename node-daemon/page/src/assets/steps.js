// The steps of a transition as a picture: time runs down, and each node has a lane.

/** @import { Change } from "./changes.js" */
/** @import { Model } from "./model.js" */
import { Query } from "./api.js";
import { forApi } from "./changes.js";
import { h } from "./dom.js";
import { hostsIn } from "./model.js";
import { answered, explained, folded, joined, mark } from "./parts.js";
import { ui } from "./store.js";

/** @typedef {{action: string, resource: string | null, node: string}} Action */

/** @type {Query<Action[][][]>} */
const query = new Query();

const LANE_WIDTH = 170;
const NAMED = 3;
const TONES = new Map([
  ["fence", "bad"],
  ["start", "ok"],
  ["promote", "promoted"],
  ["stop", "idle"],
  ["demote", "idle"],
]);

/**
 * One box for each action on one node.
 * @param {Action[]} actions
 * @param {string} node
 * @param {boolean} hasLane
 */
function boxes(actions, node, hasLane) {
  const own = actions.filter((action) => action.node === node);
  return [...new Set(own.map(({ action }) => action))].map((verb) => {
    const ids = own.flatMap(({ action, resource }) => (action === verb && resource) || []);
    const named = ids.length > NAMED + 1 ? ids.slice(0, NAMED) : ids;
    return h(
      "div.action",
      {},
      mark(TONES.get(verb) ?? "busy"),
      h(
        "span",
        {},
        h("b", {}, verb.replace("_", " ")),
        " ",
        joined(named.map((id) => explained(id))),
        named.length < ids.length && ` and ${ids.length - named.length} more`,
        ids.length ? h(hasLane ? "span.unseen" : "span.faint", {}, " on ", h("span.name", {}, node)) : explained(node),
      ),
    );
  });
}

/** @param {Action[][]} steps @param {number} index */
function picture(steps, index) {
  const nodes = [...new Set(steps.flat().map(({ node }) => node))].sort();
  const hasLanes = nodes.length * LANE_WIDTH < ui.width - 120;
  const [shown, more] = folded(`steps ${index}`, steps, 8, "steps");
  return [
    h(
      "ol.steps",
      { "data-lanes": hasLanes, style: { "--lanes": String(nodes.length) } },
      hasLanes &&
        h(
          "li.lanes",
          { "aria-hidden": true },
          h("span"),
          nodes.map((node) => h("div", {}, node)),
        ),
      shown.map((actions, step) =>
        h(
          "li",
          {},
          h("span.number", {}, step + 1),
          hasLanes
            ? nodes.map((node) => h("div", {}, boxes(actions, node, true)))
            : h(
                "div",
                {},
                nodes.map((node) => boxes(actions, node, false)),
              ),
        ),
      ),
    ),
    more,
  ];
}

/**
 * Puts the actions of each guest in the lane of its host, which changes when the guest is started.
 * @param {Action[][][]} transitions
 * @param {Model} model
 */
function onHosts(transitions, { state, cluster }) {
  const [launchers, hostOf] = [new Map(Object.entries(state.guests ?? {})), hostsIn(state, cluster)];
  /** @type {Map<string | null | undefined, string>} */
  const startedOn = new Map();
  return transitions.map((steps) =>
    steps.map((actions) =>
      actions.map((one) => {
        if (one.action === "start" || one.action === "migrate_from") startedOn.set(one.resource, one.node);
        return one.resource ? { ...one, node: startedOn.get(launchers.get(one.node)) ?? hostOf(one.node) } : one;
      }),
    ),
  );
}

/**
 * The next transition, or those that follow some changes.
 * @param {Model} model
 * @param {Change[]} changes
 */
export function steps(model, changes) {
  query.read("/api/steps", { body: changes.length ? { changes: forApi(changes) } : undefined });
  return answered(query, "Ordering the actions…", (transitions) =>
    onHosts(transitions, model).map((steps, index) =>
      h(
        "div.inset",
        {},
        h(
          "h3",
          {},
          transitions.length > 1 ? `Steps of transition ${index + 1}` : "Steps",
          h("span.faint", {}, "The actions of one step can run at the same time."),
        ),
        picture(steps, index),
      ),
    ),
  );
}
