// The kinds of changes in a what-if: their fields, their wording, and their form in the HTTP API.

/**
 * A change is its kind followed by its fields, as in the address.
 * @typedef {string[]} Change
 * @typedef {object} Kind
 * @property {string} label
 * @property {string[]} fields
 * @property {(...fields: string[]) => string} text
 * @property {(...fields: string[]) => object} json
 */

/** @type {Map<string, Kind>} */
export const KINDS = new Map(
  Object.entries(
    /** @type {Record<string, Kind>} */ ({
      "node-fails": {
        label: "a node fails",
        fields: ["node"],
        text: (node) => `${node} fails`,
        json: (node) => ({ change: "node-fails", node }),
      },
      "node-joins": {
        label: "a node joins",
        fields: ["node"],
        text: (node) => `${node} joins`,
        json: (node) => ({ change: "node-joins", node }),
      },
      standby: {
        label: "a node enters standby",
        fields: ["node"],
        text: (node) => `${node} enters standby`,
        json: (node) => ({ change: "standby", node, on: true }),
      },
      unstandby: {
        label: "a node leaves standby",
        fields: ["node"],
        text: (node) => `${node} leaves standby`,
        json: (node) => ({ change: "standby", node, on: false }),
      },
      "resource-fails": {
        label: "a resource fails",
        fields: ["resource", "node"],
        text: (resource, node) => `${resource} fails on ${node}`,
        json: (resource, node) => ({ change: "resource-fails", resource, node }),
      },
      move: {
        label: "a resource is moved to a node",
        fields: ["resource", "node"],
        text: (resource, node) => `${resource} is moved to ${node}`,
        json: (resource, node) => ({ change: "move", resource, node }),
      },
      ban: {
        label: "a resource is banned from a node",
        fields: ["resource", "node"],
        text: (resource, node) => `${resource} is banned from ${node}`,
        json: (resource, node) => ({ change: "ban", resource, node }),
      },
      meta: {
        label: "a meta-attribute is set",
        fields: ["resource", "attribute", "value"],
        text: (resource, name, value) => `${resource} has ${name} = ${value}`,
        json: (resource, name, value) => ({ change: "meta", resource, name, value }),
      },
      "no-meta": {
        label: "a meta-attribute is removed",
        fields: ["resource", "attribute"],
        text: (resource, name) => `${resource} has no ${name}`,
        json: (resource, name) => ({ change: "meta", resource, name, value: null }),
      },
      constraint: {
        label: "a constraint is changed",
        fields: ["constraint", "property", "value"],
        text: (id, name, value) => `constraint ${id} has ${name} = ${value}`,
        json: (id, name, value) => ({ change: "constraint", id, set: [name, value] }),
      },
      "no-constraint": {
        label: "a constraint is removed",
        fields: ["constraint"],
        text: (id) => `constraint ${id} is removed`,
        json: (id) => ({ change: "constraint", id, set: null }),
      },
      option: {
        label: "a cluster option is set",
        fields: ["option", "value"],
        text: (name, value) => `option ${name} = ${value}`,
        json: (name, value) => ({ change: "option", name, value }),
      },
      "no-option": {
        label: "a cluster option is removed",
        fields: ["option"],
        text: (name) => `option ${name} is removed`,
        json: (name) => ({ change: "option", name, value: null }),
      },
      grant: {
        label: "a ticket is granted",
        fields: ["ticket"],
        text: (ticket) => `ticket ${ticket} is granted`,
        json: (ticket) => ({ change: "ticket", ticket, granted: true }),
      },
      revoke: {
        label: "a ticket is revoked",
        fields: ["ticket"],
        text: (ticket) => `ticket ${ticket} is revoked`,
        json: (ticket) => ({ change: "ticket", ticket, granted: false }),
      },
    }),
  ),
);

/**
 * An address that was edited or cut off may have anything.
 * @param {Change} change
 */
export const isValid = ([kind, ...fields]) => KINDS.get(kind)?.fields.length === fields.length;

/** @param {Change} change */
export function describe(change) {
  const [kind, ...fields] = change;
  return (isValid(change) && KINDS.get(kind)?.text(...fields)) || `unknown change: ${change.join("/")}`;
}

/** @param {Change[]} changes valid ones */
export const forApi = (changes) => changes.map(([kind, ...fields]) => KINDS.get(kind)?.json(...fields));
