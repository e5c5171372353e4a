// What a what-if changes, as one line for each node and resource. A bundle is one resource.

/** @import { Cluster, Conclusion, Plan } from "./api.js" */
/** @import { Item, Model } from "./model.js" */
import { flat, hostsIn, itemsOf } from "./model.js";
import { baseId, count, listed } from "./words.js";

/**
 * @typedef {{node: string, role: string}} Place
 * @typedef {{resource: string, before: Place[], after: Place[]}} Move
 * @typedef {object} Answer
 * @property {Conclusion} conclusion
 * @property {{result: "fails" | "warns" | "holds", text: string}[]} checks
 * @property {Plan[]} plan
 * @property {Move[]} moved
 * @property {string[]} skipped
 * @property {string[]} commands
 * @property {Cluster} after
 * @typedef {{id: string, tone: string, verb: string, before: string, after: string}} Difference
 */

const NAMED = 4;
/** For a resource that ends where it began. It may stop in one transition, and return in a later one. */
const IN_PLACE = new Map([
  ["Stop", "Restarts"],
  ["Move", "Restarts"],
  ["Demote", "Is promoted again"],
  ["Restart", "Restarts"],
  ["Recover", "Restarts"],
  ["Reload", "Reloads"],
  ["Re-promote", "Is promoted again"],
]);

/**
 * Of a long list, only the places that differ are named.
 * @param {Place[]} places
 * @param {Place[]} others
 */
function inWords(places, others) {
  const differing = places.filter(
    (place) => !others.some(({ node, role }) => node === place.node && role === place.role),
  );
  const named = (Math.max(places.length, others.length) <= NAMED ? places : differing)
    .slice(0, NAMED)
    .map(({ node, role }) => (role === "Promoted" ? `${node} (promoted)` : node));
  if (named.length) return listed(named, places.length);
  return places.length ? count(places.length, "node") : "nowhere";
}

/** @param {Move} move @param {boolean} isDisabled @returns {Difference} */
function ofMove({ resource: id, before, after }, isDisabled) {
  const isPromoted = (/** @type {Place} */ place) => place.role === "Promoted";
  /** @type {[boolean, string, string][]} */
  const kinds = [
    [!after.length, isDisabled ? "idle" : "bad", "Stops"],
    [!before.length, "ok", "Starts"],
    [before.some(isPromoted) && !after.some(isPromoted), "bad", "Loses its promoted role"],
    [after.length < before.length, "warn", "Has fewer instances"],
    [after.length > before.length, "ok", "Has more instances"],
    [after.every((place) => before.some(({ node }) => node === place.node)), "busy", "Changes role"],
  ];
  const [, tone, verb] = kinds.find(([holds]) => holds) ?? [true, "busy", "Moves"];
  return { id, tone, verb, before: inWords(before, after), after: inWords(after, before) };
}

/** @param {Answer} answer @param {Model} model @returns {Move[]} */
function bundleMoves({ after }, { state, byId }) {
  const running = (/** @type {Item | undefined} */ bundle) =>
    (bundle?.parts ?? [])
      .filter((replica) => replica.up)
      .flatMap(({ places }) => places.slice(0, 1).map(({ node, role }) => ({ node, role })))
      .sort((a, b) => (a.node < b.node ? -1 : 1));
  return itemsOf(state, after)
    .filter(({ kind }) => kind === "bundle")
    .map((bundle) => ({ resource: bundle.id, before: running(byId.get(bundle.id)), after: running(bundle) }))
    .filter((move) => JSON.stringify(move.before) !== JSON.stringify(move.after));
}

/**
 * The worst first.
 * @param {Answer} answer
 * @param {Model} model
 * @returns {Difference[]}
 */
function ofResources(answer, model) {
  const [hostNow, hostThen] = [hostsIn(model.state, model.cluster), hostsIn(model.state, answer.after)];
  const bundleOf = new Map(
    Object.entries(model.state.replicas ?? {}).flatMap(([bundle, parts]) =>
      parts.flat().map((id) => [baseId(id), bundle]),
    ),
  );
  const disabled = new Set(
    flat(answer.after.resources)
      .filter((row) => row.signs.includes("disabled"))
      .map((row) => row.name),
  );
  const moves = answer.moved
    .filter(({ resource }) => !bundleOf.has(baseId(resource)))
    .map(({ resource, before, after }) => ({
      resource,
      before: before.map(({ node, role }) => ({ node: hostNow(node), role })),
      after: after.map(({ node, role }) => ({ node: hostThen(node), role })),
    }));
  const all = new Map(
    [...moves, ...bundleMoves(answer, model)].map((move) => [move.resource, ofMove(move, disabled.has(move.resource))]),
  );
  for (const { resource, origin, blocked, ...line } of [answer.after.next, ...answer.plan].flatMap(
    (plan) => plan.resources,
  )) {
    const [id, verb] = [
      bundleOf.get(baseId(resource)) ?? resource,
      blocked ? `Cannot ${line.verb.toLowerCase()}` : IN_PLACE.get(line.verb),
    ];
    if (!verb || all.has(id) || all.has(baseId(id))) continue;
    const [before, after] = origin
      ? [hostNow(origin), hostThen(origin)]
      : ["nowhere", "nowhere"];
    all.set(id, { id, tone: blocked ? "bad" : "busy", verb, before, after });
  }
  const rank = (/** @type {Difference} */ { tone }) => ["bad", "warn", "busy", "ok", "idle"].indexOf(tone);
  return [...all.values()].sort((a, b) => rank(a) - rank(b));
}

/** @param {Answer} answer @param {Model} model @returns {Difference[]} */
function ofNodes({ after: then, plan }, { cluster, hosts }) {
  const states = new Map(then.nodes.map((node) => [node.name, node.state]));
  const fenced = plan
    .flatMap(({ nodes }) => nodes)
    .filter(({ task }) => task.startsWith("Fence"))
    .map(({ node }) => node);
  return cluster.nodes.flatMap(({ name: id, state: before }) => {
    const after = states.get(id) ?? before;
    if (after === before || !hosts.some((host) => host.name === id)) return [];
    /** @type {[boolean, string, string][]} */
    const kinds = [
      [after === "unclean", "bad", "Is lost, and not fenced"],
      [after === "online", "ok", "Can run resources"],
      [fenced.includes(id), "warn", "Is fenced"],
    ];
    const [, tone, verb] = kinds.find(([holds]) => holds) ?? [true, "warn", "Runs no resources"];
    return [{ id, tone, verb, before, after }];
  });
}

/**
 * Those of nodes, and those of resources.
 * @param {Answer} answer
 * @param {Model} model
 */
export const differences = (answer, model) => [ofNodes(answer, model), ofResources(answer, model)];
