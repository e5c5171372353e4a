// The survival matrix: what the failure of each node, and of each pair, would do.

/** @import { Conclusion } from "./api.js" */
/** @import { Change } from "./changes.js" */
/** @import { Affected } from "./impact.js" */
/** @import { Model } from "./model.js" */
import { address, go, link } from "./address.js";
import { Query } from "./api.js";
import { describe, forApi, isValid } from "./changes.js";
import { h } from "./dom.js";
import { drillOfNode, drillSummary, lastDrill } from "./drill.js";
import { impact } from "./impact.js";
import { roving } from "./keyboard.js";
import { answered, button, card, folded, mark, prose, status, table, toneOf } from "./parts.js";
import { ui, update } from "./store.js";
import { count, listed } from "./words.js";

/**
 * @typedef {{count: number, first: string[]}} Names
 * @typedef {object} Failure
 * @property {string[]} nodes
 * @property {Conclusion} conclusion
 * @property {number} moved
 * @property {Affected[]} affected
 * @typedef {object} Survival
 * @property {number} number
 * @property {boolean} current
 * @property {boolean} running
 * @property {number} total
 * @property {string[]} nodes
 * @property {string[]} services
 * @property {Names} idle
 * @property {Failure[]} failures
 * @property {string[]} assumed
 */

/** @type {Query<Survival>} */
const query = new Query();
/** The survey that the user wants replaced, and how often that was asked for. */
const restart = { of: /** @type {Survival | undefined} */ (undefined), count: 0 };
let lastSubject = "";

/**
 * The server calculates one slice for each request.
 * @param {Change[]} changes
 */
function advance(changes) {
  const subject = JSON.stringify([address.transition, changes]);
  const last = subject === lastSubject ? query.value : undefined;
  lastSubject = subject;
  const suffix = last && last !== restart.of ? `?number=${last.number}` : "";
  const version = `${ui.version} ${restart.count} ${last?.running ? last.failures.length : ""}`;
  return query.read("/api/survival", { body: { changes: forApi(changes) }, version, suffix });
}

/** @param {Failure} failure */
function inWords({ conclusion, moved }) {
  const moves = moved ? `${count(moved, "resource moves", "resources move")}.` : "Nothing moves.";
  return toneOf(conclusion) === "ok" ? `${conclusion.reason} ${moves}` : conclusion.reason;
}

/** @param {Failure} failure @param {Change[]} changes */
const simulated = ({ nodes }, changes) =>
  link({ view: "what-if", id: "", changes: [...changes, ...nodes.map((node) => ["node-fails", node])] });

/** @param {Survival} survey @param {Change[]} changes */
function matrix({ nodes, failures }, changes) {
  const byPair = new Map(failures.map((failure) => [JSON.stringify(failure.nodes), failure]));
  const find = (/** @type {string[]} */ pair) => byPair.get(JSON.stringify([...new Set(pair)].sort()));
  const member = roving(
    "matrix",
    nodes.flatMap((a) => nodes.filter((b) => find([a, b])).map((b) => `${a} ${b}`)),
  );
  const isNumbered = nodes.join("").length > 30;
  /** @param {string} a @param {string} b */
  function cell(a, b) {
    const failure = find([a, b]);
    if (!failure) return h("td", {}, h("span.unseen", {}, "not calculated"));
    const [text, tone] = [`${listed(failure.nodes)}: ${inWords(failure)}`, toneOf(failure.conclusion)];
    const attributes = {
      ...simulated(failure, changes),
      ...member(`${a} ${b}`),
      title: text,
      "aria-label": text,
      "data-tone": tone,
    };
    return h("td", { "data-single": a === b }, h("a", attributes, mark(tone)));
  }
  return h(
    "div.scroll",
    {},
    h(
      "table.matrix",
      { "data-roving": "matrix", "data-numbered": isNumbered },
      h(
        "thead",
        {},
        h(
          "tr",
          {},
          h("td"),
          nodes.map((node, index) => h("th", { scope: "col", title: node }, isNumbered ? index + 1 : node)),
        ),
      ),
      h(
        "tbody",
        {},
        nodes.map((a, index) =>
          h(
            "tr",
            {},
            h("th", { scope: "row" }, a, isNumbered && h("span.faint", {}, index + 1)),
            nodes.map((b) => cell(a, b)),
          ),
        ),
      ),
    ),
  );
}

/** @param {Failure[]} failures @param {number} total @param {string} what */
function tally(failures, total, what) {
  const survived = failures.filter((failure) => toneOf(failure.conclusion) === "ok").length;
  if (!failures.length) return "Not calculated";
  if (failures.length < total)
    return `${failures.length} of ${count(total, what)} calculated, ${survived} of them without harm`;
  return `${survived} of ${count(total, what)} without harm`;
}

/** @param {Failure[]} failures */
function worstFirst(failures) {
  const rank = (/** @type {Conclusion} */ one) => ["bad", "warn", "ok"].indexOf(toneOf(one));
  return failures.toSorted(
    ({ conclusion: a }, { conclusion: b }) => rank(a) - rank(b) || b.down - a.down || b.collateral - a.collateral,
  );
}

/** @param {Survival} survey @param {Model} model @param {Change[]} changes */
function singles({ nodes, failures, idle, assumed }, model, changes) {
  const drill = changes.length ? undefined : lastDrill();
  const own = failures.filter((failure) => failure.nodes.length === 1);
  const isAlarm = (/** @type {Failure} */ { nodes }) =>
    Number(drill?.failures.some(({ node, verdict }) => node === nodes[0] && !["ok", "unknown"].includes(verdict)) ?? 0);
  const [shown, more] = folded(
    "singles",
    worstFirst(own).sort((a, b) => isAlarm(b) - isAlarm(a)),
    16,
    "nodes",
  );
  const rows = shown.map((failure) => [
    h("a.name", simulated(failure, changes), failure.nodes[0]),
    status(toneOf(failure.conclusion), inWords(failure)),
    String(failure.conclusion.down),
    ...(drill ? [drillOfNode(drill, failure.nodes[0])] : []),
  ]);
  return card(
    "singles",
    changes.length ? "If one more node fails" : "If one node fails",
    tally(own, nodes.length, "failure") + (own.some(isAlarm) ? " in theory; the last drill found a fault" : ""),
    table(["Node", "Prediction", "Services down", ...(drill ? ["Last drill"] : [])], rows),
    more,
    idle.count > 0 &&
      h("p.inset.faint", {}, `Not counted, because it is so already: ${listed(idle.first.slice(0, 2), idle.count)}`),
    assumed.length > 0 && h("p.inset.faint", {}, `Assumed: ${assumed.join("; ")}.`),
    !changes.length && drillSummary(drill, model),
  );
}

/** @param {Survival} survey @param {Change[]} changes */
function pairs(survey, changes) {
  const total = survey.total - survey.nodes.length;
  if (survey.nodes.length < 2) return null;
  if (!total)
    return card("pairs", "If two nodes fail", "There are too many pairs for the web UI. Run the survey command.");
  const own = survey.failures.filter((failure) => failure.nodes.length === 2);
  const [shown, more] = folded(
    "pairs",
    worstFirst(own).filter((failure) => toneOf(failure.conclusion) !== "ok"),
    6,
    "pairs",
  );
  return card(
    "pairs",
    "If two nodes fail",
    tally(own, total, "pair"),
    h(
      "div.inset.pairs",
      {},
      h(
        "div",
        {},
        matrix(survey, changes),
        h("p.buttons.faint", {}, status("ok", "survives"), status("warn", "at risk"), status("bad", "loses resources")),
        h("p.faint", {}, "The diagonal is one node alone. Select a cell to simulate it."),
      ),
      shown.length > 0 &&
        h(
          "div",
          {},
          h(
            "ul.harms",
            {},
            shown.map((failure) =>
              h(
                "li",
                {},
                mark(toneOf(failure.conclusion)),
                h(
                  "div",
                  {},
                  h("a.name", simulated(failure, changes), prose(listed(failure.nodes))),
                  failure.conclusion.down > 0 && `: ${count(failure.conclusion.down, "service")} down`,
                  h("p.faint", {}, prose(inWords(failure))),
                ),
              ),
            ),
          ),
          more,
        ),
    ),
  );
}

/** @param {Survival} survey @param {Change[]} changes */
function byService({ services, failures }, changes) {
  const singles = failures.filter((failure) => failure.nodes.length === 1);
  return impact(
    services,
    singles.map((failure) => ({ node: failure.nodes[0], affected: failure.affected, link: simulated(failure, changes) })),
  );
}

/** @param {Survival} survey */
function progress(survey) {
  const { running, current, failures, total } = survey;
  const again = () => {
    [restart.of, restart.count] = [survey, restart.count + 1];
    update();
  };
  const done = `${failures.length} of ${count(total, "failure")}`;
  const text = [
    running && `Calculating: ${done}.`,
    !current && "The cluster has changed since this survey began.",
    !running && failures.length < total && `Stopped at its time limit after ${done}. Run the survey command for all.`,
  ];
  return (
    text.some(Boolean) &&
    h(
      "p.buttons",
      { id: "progress" },
      text.map((one) => one && status(running ? "busy" : "warn", one)),
      !current && button("Calculate again", again),
    )
  );
}

/**
 * It starts from the changes of the what-if.
 * @param {Model} model
 */
export function survival(model) {
  const changes = address.changes.filter(isValid);
  return [
    changes.length > 0 &&
      h(
        "p.buttons",
        { id: "assumed" },
        status("busy", `After the what-if: ${changes.map(describe).join(", ")}.`),
        button("Discard the what-if", () => go({ changes: [] })),
      ),
    answered(advance(changes), "Simulating node failures…", (survey) =>
      survey.nodes.length
        ? [
            progress(survey),
            h("div.survival", {}, singles(survey, model, changes), pairs(survey, changes), byService(survey, changes)),
          ]
        : h("p.empty", {}, "No node is online, so none can fail."),
    ),
  ];
}
