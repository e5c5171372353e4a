// Requests to the server, and the types of the answers that several views share.

import { address } from "./address.js";
import { ui, update } from "./store.js";

/**
 * @typedef {{name: string, state: string, kind: string, health: string}} Column
 * @typedef {object} Row
 * @property {string} id
 * @property {string} name
 * @property {string} kind
 * @property {string} [agent]
 * @property {string[]} signs
 * @property {Record<string, {role: string}>} on
 * @property {Row[]} [parts]
 * @typedef {{name: string, value: string}} Setting
 * @typedef {{id: string, kind: string, text: string, resources: string[], weight: Setting | null}} Constraint
 * @typedef {object} PlanLine
 * @property {string} verb
 * @property {string} resource
 * @property {string | null} origin
 * @property {string | null} destination
 * @property {string | null} reason
 * @property {boolean} blocked
 * @typedef {{nodes: {task: string, node: string, reason: string}[], resources: PlanLine[]}} Plan
 * @typedef {object} Cluster
 * @property {string} version
 * @property {string | null} dc
 * @property {Column[]} nodes
 * @property {Row[]} resources
 * @property {{id: string}[]} tickets
 * @property {Constraint[]} constraints
 * @property {Setting[]} options
 * @property {Plan} next
 * @property {{level: string, text: string}[]} findings
 * @typedef {object} State
 * @property {string} title
 * @property {number} number
 * @property {"waiting" | "present" | "recorded" | "lost"} contact
 * @property {string} [reason]
 * @property {Cluster | null} cluster
 * @property {Record<string, string>} [guests]
 * @property {Record<string, string[][]>} [replicas]
 * @property {boolean} [masked]
 * @property {boolean} [mixed_version]
 * @property {{news: string[], decisions: Decision[]}} [transition]
 * @typedef {{resources: string[], nodes: string[], reason?: string}} Decision
 * @typedef {{verdict: string, cause?: string, down: number, collateral: number, reason: string}} Conclusion
 * @typedef {object} Finding
 * @property {string} severity
 * @property {string} code
 * @property {string} subject
 * @property {string} title
 * @property {string} reason
 * @property {{advice: string, command: string} | null} fix
 * @typedef {{health: string, summary: {area: string, text: string}[], findings: Finding[], not_checked: string[]}} Health
 */

/** The server answered, with an error. */
class Refusal extends Error {}

/**
 * In a report, most paths are about one scheduler input.
 * @param {string} path
 */
function located(path) {
  if (ui.source !== "report" || /^\/api\/(transitions|incidents)/.test(path)) return path;
  return `${path}${path.includes("?") ? "&" : "?"}transition=${address.transition}`;
}

/** @param {string} path @param {object} [body] @param {AbortSignal} [signal] */
export async function request(path, body, signal) {
  const post = body && { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(located(path), { ...post, signal });
  if (!response.ok) throw new Refusal((await response.json()).error);
  return response;
}

/**
 * The latest answer for one part of the page. A view reads it while it draws, which starts a request if the question
 * or its version is new. An answer stays until the next one to the same question has arrived.
 * @template T
 */
export class Query {
  /** @type {T | undefined} */
  value;
  /** The server's reason for refusing. */
  error = "";
  #question = "";
  #text = "";
  /** @type {unknown} */
  #version;
  /** @type {AbortController | null} */
  #pending = null;

  get isPending() {
    return this.#pending !== null;
  }

  /**
   * @param {string} path
   * @param {object} options
   * @param {object} [options.body]
   * @param {unknown} [options.version]
   * @param {string} [options.suffix] is added to the path without making it another question
   * @param {boolean} [options.keep] whether the answer to the previous question stays too
   */
  read(path, { body, version = ui.version, suffix = "", keep = false } = {}) {
    const question = located(path) + JSON.stringify(body);
    if (question !== this.#question) {
      this.#pending?.abort();
      [this.#question, this.#version, this.#pending] = [question, undefined, null];
      if (!keep) [this.value, this.error] = [undefined, ""];
    }
    if (!this.#pending && version !== this.#version) {
      this.#version = version;
      this.#fetch(path + suffix, body, (this.#pending = new AbortController()).signal);
    }
    return this;
  }

  /** @param {string} path @param {object | undefined} body @param {AbortSignal} signal */
  async #fetch(path, body, signal) {
    const answer = await request(path, body, signal)
      .then((response) => response.text())
      .catch((error) => error);
    if (signal.aborted) return;
    if (answer instanceof Refusal) [this.value, this.error] = [undefined, answer.message];
    else if (answer instanceof Error) ui.cutAt ??= new Date();
    else {
      // An answer that has not changed keeps its identity, so that nothing is derived from it again.
      if (answer !== this.#text || this.value === undefined) this.value = JSON.parse(answer);
      [this.#text, this.error] = [answer, ""];
    }
    this.#pending = null;
    update();
  }
}
