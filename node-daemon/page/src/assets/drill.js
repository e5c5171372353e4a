// The result of the last `drill`, which tests on the real nodes what a survey only predicts.

/** @import { Model } from "./model.js" */
import { Query } from "./api.js";
import { h } from "./dom.js";
import { command, folded, prose, status } from "./parts.js";
import { ui } from "./store.js";
import { dateTime, duration } from "./words.js";

/**
 * @typedef {{verdict: string, text: string}} Finding
 * @typedef {object} Failure
 * @property {string} node
 * @property {string} verdict
 * @property {Finding[]} findings
 * @property {{resource: string, target: string | null, findings: Finding[]}[]} takeovers
 * @property {{seconds: number, parts: {measured: boolean}[]} | null} duration
 * @typedef {{time: number, node: string, cib_version: string, verdict: string, findings: Finding[], failures: Failure[]}} Drill
 */

/** @type {Query<Drill | null>} */
const query = new Query();

const VERDICTS = new Map([
  ["ok", ["ok", "Passed"]],
  ["unknown", ["unknown", "Not fully checked"]],
  ["at-risk", ["warn", "At risk"]],
  ["would-fail", ["bad", "Would fail"]],
  ["cannot-fence", ["bad", "Cannot be fenced"]],
]);

/** @param {string} verdict */
function verdictOf(verdict) {
  const [tone, text] = VERDICTS.get(verdict) ?? ["unknown", verdict];
  return status(tone, text);
}

/** A drill does not change the CIB, so no event announces it. */
export const lastDrill = () =>
  ui.source === "live" ? query.read("/api/drill", { version: `${ui.version} ${ui.tick}` }).value : undefined;

/** @param {Drill} drill @param {string} node */
export function drillOfNode({ failures }, node) {
  const failure = failures.find((one) => one.node === node);
  if (!failure) return h("span.faint", {}, "Not covered");
  const { verdict, findings, takeovers, duration: time } = failure;
  const all = [
    ...findings,
    ...takeovers.flatMap(({ resource, target, findings }) =>
      findings.map(({ verdict, text }) => ({ verdict, text: `${resource}${target ? ` on ${target}` : ""}: ${text}` })),
    ),
  ];
  const texts = [
    ...all.filter((one) => one.verdict !== "unknown").map(({ text }) => text),
    ...all.filter((one) => one.verdict === "unknown").map(({ text }) => `Not checked: ${text}`),
  ];
  const [shown, more] = folded(`drill ${node}`, texts, 2, "findings");
  const bound = time?.parts.every((part) => part.measured) ? "about" : "at least";
  return [
    verdictOf(verdict),
    time && h("span.faint", {}, ` · failover in ${bound} ${duration(time.seconds * 1000)}`),
    shown.map((text) => h("p.faint", {}, prose(text))),
    more,
  ];
}

/** @param {Drill | null | undefined} drill @param {Model} model */
export function drillSummary(drill, { cluster }) {
  if (ui.source !== "live")
    return h("p.inset.faint", {}, "These are predictions. A drill, which tests them, needs a running cluster.");
  if (drill === undefined) return null;
  if (!drill)
    return h(
      "div.inset",
      {},
      h("p.faint", {}, "These are predictions. No drill has tested them on the nodes yet:"),
      command("understudy drill"),
    );
  const configuration = (/** @type {string} */ version) => version.split(".", 2).join(".");
  const isOld = configuration(drill.cib_version) !== configuration(cluster.version);
  return h(
    "div.inset",
    { id: "drill" },
    h(
      "p.buttons",
      {},
      h("b", {}, "Last drill"),
      verdictOf(drill.verdict),
      h("span.faint", {}, `${dateTime(new Date(drill.time * 1000))} on ${drill.node}`),
      isOld && status("warn", "The configuration has changed since"),
    ),
    drill.findings.map(({ verdict, text }) => h("p", {}, verdictOf(verdict), " ", text)),
  );
}
