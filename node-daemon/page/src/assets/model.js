// Turns the server's state into what the views show: states in words, with guest nodes folded into their hosts.

/** @import { Cluster, Health, Row, State } from "./api.js" */
import { baseId, count } from "./words.js";

/**
 * @typedef {"ok" | "warn" | "bad" | "busy" | "idle" | "unknown"} Tone
 * @typedef {{node: string, role: string, tone: Tone, state: string, guest?: string}} Place `node` is the host of a `guest`
 * @typedef {object} Item a resource, an instance, or a replica of a bundle
 * @property {string} key
 * @property {string} id what the server can explain
 * @property {string} name
 * @property {string} kind
 * @property {string} type
 * @property {string} state
 * @property {Tone} tone
 * @property {boolean} up
 * @property {string[]} warnings
 * @property {Place[]} places
 * @property {Item[]} parts
 * @typedef {{name: string, state: string, tone: Tone, remote: boolean, items: Item[], guests: string[]}} Host
 * @typedef {{state: State, cluster: Cluster, items: Item[], byId: Map<string, Item>, hosts: Host[], health?: Health}} Model
 */

/** @type {Record<string, Tone>} */
export const TONES = { ok: "ok", note: "idle", warning: "warn", unknown: "unknown", critical: "bad" };
const RUNNING = ["Promoted", "Unpromoted", "Started"];

/** @template {{parts?: T[]}} T @param {T[]} all @returns {T[]} */
export const flat = (all) => all.flatMap((one) => [one, ...flat(one.parts ?? [])]);

/**
 * A function from a node to the node that hosts it; that is the node itself unless it is a running guest.
 * @param {State} state @param {Cluster} cluster
 */
export function hostsIn(state, cluster) {
  const rows = new Map(flat(cluster.resources).map((row) => [row.id, row]));
  const hosts = new Map(
    Object.entries(state.guests ?? {}).map(([guest, launcher]) => [
      guest,
      Object.keys(rows.get(launcher)?.on ?? {})[0],
    ]),
  );
  return (/** @type {string} */ node) => hosts.get(node) ?? node;
}

class Builder {
  /** @param {State} state @param {Cluster} cluster @param {Health} [health] */
  constructor(state, cluster, health) {
    this.hostOf = hostsIn(state, cluster);
    this.replicas = new Map(Object.entries(state.replicas ?? {}));
    this.inBundles = new Set([...this.replicas.values()].flat(2));
    this.lost = new Set(cluster.nodes.filter((n) => ["offline", "unclean"].includes(n.state)).map((n) => n.name));
    const findings = health?.findings ?? [];
    const subjects = (/** @type {RegExp} */ codes) => findings.filter(({ code }) => codes.test(code));
    this.failedBefore = new Set(subjects(/^operation-failed$/).map(({ subject }) => subject));
    this.activeTwice = new Set(subjects(/^resource-multiple-active$/).map(({ subject }) => subject));
    // How much it matters that something is stopped is the assessment's decision.
    this.shortfalls = new Map(
      subjects(/^(resource-(stopped|not-promoted|degraded)|fence-device)$/).map((finding) => [
        finding.subject,
        finding,
      ]),
    );
  }

  /** @param {Row} row @returns {Item} */
  top(row) {
    const finding = this.shortfalls.get(row.id);
    const item = this.item(row, TONES[finding?.severity ?? "note"]);
    if (finding?.code !== "resource-not-promoted") return item;
    return { ...item, state: "None promoted", tone: TONES[finding.severity] };
  }

  /** @param {Row} row @param {Tone} ifStopped @returns {Item} */
  item(row, ifStopped) {
    if (row.kind === "primitive") return this.primitive(row, ifStopped);
    let parts = (row.parts ?? []).map((part) => this.item(part, ifStopped));
    const members = new Map(parts.map((part) => [part.id, part]));
    parts =
      this.replicas.get(row.id)?.map((ids, index) => {
        const own = ids.flatMap((id) => members.get(id) ?? []);
        const id = (own.find((part) => part.id.includes(":")) ?? own.at(-1) ?? row).id;
        return {
          ...whole({ ...row, kind: "replica" }, own, ifStopped),
          key: `${row.id}/${index}`,
          id,
          name: `replica ${index}`,
        };
      }) ?? parts;
    return whole(row, parts, ifStopped);
  }

  /** @param {Row} row @param {Tone} ifStopped @returns {Item} */
  primitive(row, ifStopped) {
    const has = (/** @type {string} */ sign) => row.signs.includes(sign);
    const on = Object.entries(row.on);
    const role = on[0]?.[1].role ?? "Stopped";
    /** @type {[boolean, string, Tone][]} */
    const states = [
      [has("blocked"), "Blocked", "bad"],
      [on.some(([node]) => this.lost.has(this.hostOf(node))), "Lost", "bad"],
      [has("failed"), "Failed", "bad"],
      [on.length > 1 && this.activeTwice.has(row.name), `Active on ${on.length} nodes`, "bad"],
      [RUNNING.includes(role), role, "ok"],
      [role !== "Stopped", role, "busy"],
            [has("unknown"), "Unknown", ifStopped],
      [has("disabled"), "Disabled", "idle"],
    ];
    const [, state, tone] = states.find(([holds]) => holds) ?? [true, "Stopped", ifStopped];
    const places = on.map(([node, { role }]) => {
      const host = this.hostOf(node);
      return { node: host, role, tone, state, guest: host === node || this.inBundles.has(node) ? undefined : node };
    });
    const warnings = ["unmanaged", "removed"].filter(has);
    if (this.failedBefore.has(baseId(row.id))) warnings.push("failed earlier");
    const { id, kind } = row;
    return {
      key: id,
      id,
      name: id,
      kind,
      type: row.agent ?? "",
      state,
      tone,
      up: tone === "ok",
      warnings,
      places,
      parts: [],
    };
  }
}

/**
 * A group, clone, bundle or replica.
 * @param {Row} row
 * @param {Item[]} parts
 * @param {Tone} ifStopped
 * @returns {Item}
 */
function whole({ id, kind, signs }, parts, ifStopped) {
  const isRedundant = kind === "clone" || kind === "bundle";
  const running = parts.filter((part) => part.up).length;
  const faulty = parts.filter((part) => part.tone === "bad" && part.state !== "Stopped");
  const busy = parts.find((part) => part.tone === "busy");
  const up = running > 0 && (isRedundant || running === parts.length);
  const share = `${running} of ${parts.length} started`;
  const places = placesOf(kind === "replica" ? parts.filter((part) => part.type !== "ocf:pacemaker:remote") : parts);
  /** @type {[boolean, string | undefined, Tone][]} */
  const states = [
    [faulty.length > 0 && up, share, "warn"],
    [faulty.length > 0, faulty[0]?.state, "bad"],
    [Boolean(busy), up ? share : busy?.state, "busy"],
    [running === parts.length && up, isRedundant ? share : places[0]?.role, "ok"],
    [running > 0, share, ifStopped === "idle" ? "ok" : ifStopped],
    [signs.includes("disabled") || parts[0]?.state === "Disabled", "Disabled", "idle"],
  ];
  const [, state = "", tone] = states.find(([holds]) => holds) ?? [true, "Stopped", ifStopped];
  const warnings = [...new Set(parts.flatMap((part) => part.warnings))];
  const type =
    {
      group: `group of ${parts.length}`,
      clone: `clone of ${parts[0]?.type ?? "nothing"}`,
      bundle: `bundle of ${count(parts.length, "replica")}`,
    }[kind] ?? kind;
  return { key: id, id, name: id, kind, type, state, tone, up, warnings, places, parts };
}

/**
 * One place for each node, with its most notable state and role; promoted ones first.
 * @param {Item[]} parts
 */
function placesOf(parts) {
  const rank = (/** @type {Place} */ place) => (place.tone === "ok" ? RUNNING.indexOf(place.role) : -1);
  const places = parts.flatMap((part) => part.places);
  places.sort((a, b) => rank(a) - rank(b) || (a.node < b.node ? -1 : 1));
  const seen = new Set();
  return places.filter((place) => !seen.has(place.node) && seen.add(place.node));
}

/** @param {State} state @param {Cluster} cluster @param {Item[]} items @returns {Host[]} */
function hosts(state, cluster, items) {
  const guests = new Set(Object.keys(state.guests ?? {}));
  /** @type {Map<string, Host>} */
  const all = new Map(
    cluster.nodes
      .filter((node) => !guests.has(node.name))
      .map(({ name, kind, health, state }) => {
        const word = state === "online" && health === "red" ? "unhealthy" : state;
        const tone = word === "online" ? "ok" : word === "unclean" ? "bad" : "warn";
        return [name, { name, state: word, tone, remote: kind === "remote", items: [], guests: [] }];
      }),
  );
  /** @param {Item} item */
  function add(item) {
    if (item.parts.length && item.kind !== "replica") item.parts.forEach(add);
    else for (const place of item.places) all.get(place.node)?.items.push(item);
  }
  items.forEach(add);
  const hostOf = hostsIn(state, cluster);
  for (const guest of guests) all.get(hostOf(guest))?.guests.push(guest);
  return [...all.values()];
}

/**
 * The top-level resources.
 * @param {State} state
 * @param {Cluster} cluster
 * @param {Health} [health]
 */
export function itemsOf(state, cluster, health) {
  const builder = new Builder(state, cluster, health);
  return cluster.resources.map((row) => builder.top(row));
}

/** @type {Model | undefined} */
let last;

/** @param {State} state @param {Cluster} cluster @param {Health} [health] @returns {Model} */
export function modelOf(state, cluster, health) {
  if (last?.state === state && last.health === health) return last;
  const items = itemsOf(state, cluster, health);
  const byId = new Map(flat(items).map((item) => [item.key, item]));
  last = { state, cluster, health, items, byId, hosts: hosts(state, cluster, items) };
  return last;
}

/** @param {Item} item @returns {boolean} */
export const hasProblem = (item) =>
  item.tone === "bad" || item.tone === "warn" || item.warnings.length > 0 || item.parts.some(hasProblem);

/**
 * Whether every word of a search occurs in one of the texts.
 * @param {string} search
 * @param {string[]} texts
 */
export function matches(search, texts) {
  const text = texts.join(" ").toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => (word === "promoted" ? text.replaceAll("unpromoted", "") : text).includes(word));
}
