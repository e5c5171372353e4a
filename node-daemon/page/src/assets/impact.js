// The matrix of services by failures: what the loss of each node does to each service.

/** @import { Attributes } from "./dom.js" */
import { link } from "./address.js";
import { h } from "./dom.js";
import { roving } from "./keyboard.js";
import { card, folded, mark, prose, status } from "./parts.js";
import { count } from "./words.js";

/**
 * @typedef {object} Affected
 * @property {string} resource
 * @property {"untouched" | "interrupted" | "down"} impact
 * @property {boolean} reduced_redundancy
 * @property {boolean} collateral
 * @property {boolean} accepted
 * @property {string} reason
 * @typedef {{node: string, affected: Affected[], link: Attributes}} Column
 */

/** The rows that are shown before the rest is unfolded. */
const ROWS = 100;

/** From worst to best. A plainly untouched service has an empty cell. */
const KINDS = [
  { kind: "down", tone: "bad", text: "down" },
  { kind: "collateral", tone: "warn", text: "interrupted on a healthy node" },
  { kind: "accepted", tone: "idle", text: "down, and accepted" },
  { kind: "interrupted", tone: "busy", text: "interrupted with its node" },
  { kind: "reduced", tone: "ok", text: "untouched, with reduced redundancy" },
];
/** The reasons for the first kinds are written beside the row. */
const EXPLAINED = 3;

/** @param {Affected} [result] @returns {number} an index into `KINDS`, or its length */
function rank(result) {
  if (!result) return KINDS.length;
  if (result.impact === "down") return result.accepted ? 2 : 0;
  if (result.impact === "interrupted") return result.collateral ? 1 : 3;
  return 4;
}

/** @param {string[]} services @param {Column[]} columns */
export function impact(services, columns) {
  if (!services.length || !columns.length) return null;
  const byService = columns.map(({ affected }) => new Map(affected.map((result) => [result.resource, result])));
  const all = services.map((service) => {
    const results = byService.map((column) => column.get(service));
    const worst = results.reduce((a, b) => (rank(b) < rank(a) ? b : a));
    return { service, results, worst, times: results.filter((result) => rank(result) === rank(worst)).length };
  });
  all.sort((a, b) => rank(a.worst) - rank(b.worst) || b.times - a.times);
  const [rows, more] = folded("impact", all, ROWS, "services");
  const member = roving(
    "impact",
    rows.flatMap(({ service }) => [service, ...columns.map(({ node }) => `${service} ${node}`)]),
  );
  /** @param {string} service @param {Column} column @param {Affected} [result] */
  function cell(service, { node, link: whatIf }, result) {
    const kind = KINDS[rank(result)];
    // A remote node's connection has the node's name, and is no service in its failure.
    const plain = service === node ? "this is the node's connection" : `${service} is untouched`;
    const text = `If ${node} fails: ${result ? `${kind.text}. ${result.reason}` : plain}`;
    const attributes = { ...whatIf, ...member(`${service} ${node}`), title: text, "aria-label": text };
    return h("td", {}, h("a", { ...attributes, "data-kind": kind?.kind, "data-tone": kind?.tone }, kind && mark(kind.tone)));
  }
  const head = h(
    "tr",
    {},
    h("th", { scope: "col" }, "Service"),
    columns.map(({ node }) => h("th", { scope: "col", title: node }, h("span", {}, node))),
    h("th", { scope: "col" }, "Worst case"),
  );
  const body = rows.map(({ service, results, worst }) =>
    h(
      "tr",
      { key: service },
      h("th", { scope: "row" }, h("a.name", { ...link({ id: service }), ...member(service) }, service)),
      columns.map((column, index) => cell(service, column, results[index])),
      h("td.faint", {}, worst && rank(worst) < EXPLAINED && prose(worst.reason)),
    ),
  );
  const totals = h(
    "tr",
    {},
    h("th", { scope: "row" }, "Services down"),
    columns.map(({ affected }) => h("td", {}, String(affected.filter((result) => rank(result) === 0).length))),
    h("td"),
  );
  const [down, collateral] = [0, 1].map((kind) => all.filter(({ worst }) => rank(worst) === kind).length);
  return card(
    "impact",
    "Services, if one node fails",
    `Of ${count(services.length, "service")}, ${down} can be down, and ${collateral} interrupted on a healthy node`,
    h(
      "p.inset.buttons.faint",
      {},
      KINDS.map(({ tone, text }) => status(tone, text)),
      h("span", {}, "An empty cell is untouched."),
    ),
    h(
      "div.scroll",
      {},
      h(
        "table.impact",
        { "data-roving": "impact", "data-upright": columns.map(({ node }) => node).join("").length > 40 },
        h("thead", {}, head),
        h("tbody", {}, body),
        h("tfoot", {}, totals),
      ),
    ),
    more,
  );
}
