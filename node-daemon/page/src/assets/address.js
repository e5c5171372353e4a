// What is shown lives in the address, so that it can be shared and reloaded:
// `#view=what-if&id=web&if=node-fails/anna&if=option/no-quorum-policy/freeze`.

/** @import { Change } from "./changes.js" */
/** @import { Attributes } from "./dom.js" */
import { update } from "./store.js";

/**
 * @typedef {object} Address
 * @property {string} view
 * @property {string} id the resource or node that is explained
 * @property {string} of the resource or node whose incidents are listed
 * @property {string} search
 * @property {boolean} problems
 * @property {number} transition the scheduler input of a report, from 1
 * @property {Change[]} changes
 */

export let address = parse(location.hash);

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** @param {string} hash @returns {Address} */
function parse(hash) {
  // `#12` is short for `#transition=12`.
  const pairs = hash.slice(1).replace(/^\d+$/, "transition=$&").split("&");
  /** @param {string} name */
  const all = (name) => pairs.filter((pair) => pair.startsWith(`${name}=`)).map((pair) => pair.slice(name.length + 1));
  /** @param {string} name */
  const one = (name) => decode(all(name)[0] ?? "");
  return {
    view: one("view"),
    id: one("id"),
    of: one("of"),
    search: one("search"),
    problems: one("problems") === "only",
    transition: Math.max(1, parseInt(one("transition"), 10) || 1),
    changes: all("if").map((change) => change.split("/").map(decode)),
  };
}

/** @param {Address} address */
function format({ view, id, of, search, problems, transition, changes }) {
  const named = { view, id, of, search, problems: problems && "only", transition: transition > 1 && transition };
  const pairs = Object.entries(named).filter(([, value]) => value);
  return `#${[
    ...pairs.map(([name, value]) => `${name}=${encodeURIComponent(value)}`),
    ...changes.map((change) => `if=${change.map(encodeURIComponent).join("/")}`),
  ].join("&")}`;
}

/** @param {Partial<Address>} parts @param {boolean} replace whether Back skips the present address */
export function go(parts, replace = false) {
  address = { ...address, ...parts };
  update();
  if (format(address) !== location.hash) history[replace ? "replaceState" : "pushState"](null, "", format(address));
}

/**
 * The attributes of a link to another address.
 * @param {Partial<Address>} parts
 * @returns {Attributes}
 */
export function link(parts) {
  /** @param {MouseEvent} event */
  const onclick = (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    go(parts);
  };
  return { href: format({ ...address, ...parts }), onclick };
}

/**
 * Adds a change to the what-if, and shows that.
 * @param {Change} change
 */
export function tryChange(change) {
  // Each failure of a resource counts toward its migration-threshold.
  const isRepeatable = change[0] === "resource-fails";
  const others = address.changes.filter((known) => isRepeatable || JSON.stringify(known) !== JSON.stringify(change));
  go({ view: "what-if", id: "", changes: [...others, change] });
}

addEventListener("popstate", () => {
  address = parse(location.hash);
  update();
});
