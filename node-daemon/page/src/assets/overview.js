// The first view: what needs attention, what the cluster is about to do, then nodes and resources.

/** @import { PlanLine } from "./api.js" */
/** @import { Model } from "./model.js" */
import { address } from "./address.js";
import { attention } from "./attention.js";
import { h } from "./dom.js";
import { hostsIn } from "./model.js";
import { nodes } from "./nodes.js";
import { button, card, explained, folded, name, prose, status, table } from "./parts.js";
import { news } from "./report.js";
import { resources } from "./resources.js";
import { steps } from "./steps.js";
import { isOpen, setOpen, ui } from "./store.js";
import { baseId, count } from "./words.js";

/** @param {PlanLine} line @param {(node: string) => string} hostOf */
function change({ verb, resource, origin, destination, reason, blocked }, hostOf) {
  const where = [...new Set([origin, destination].flatMap((node) => (node ? hostOf(node) : [])))].join(" → ");
  return [explained(resource), blocked ? status("bad", `${verb}, blocked`) : verb, prose(where), prose(reason ?? "")];
}

/**
 * In a report the transition is the subject; elsewhere it is a line that can be opened.
 * @param {Model} model
 */
function transition(model) {
  const [{ next }, hostOf] = [model.cluster, hostsIn(model.state, model.cluster)];
  const isReport = ui.source === "report";
  const decisions = Map.groupBy(model.state.transition?.decisions ?? [], ({ resources }) => resources[0]);
  /** @param {PlanLine} line */
  const reasonOf = ({ resource, origin, destination, reason }) =>
    decisions.get(baseId(resource))?.find(({ nodes }) => nodes.some((node) => node === origin || node === destination))
      ?.reason ?? reason;
  const rows = [
    ...next.nodes.map(({ task, node, reason }) => [name(node), task, "", reason]),
    ...next.resources.map((line) => change({ ...line, reason: reasonOf(line) }, hostOf)),
  ];
  if (!rows.length) return isReport && card("next", "Transition", "Nothing starts, stops or moves.");
  const verbs = [
    ...next.nodes.map(({ task }) => task.split(" ")[0]),
    ...next.resources.map((line) => (line.blocked ? "Blocked" : line.verb)),
  ];
  const counts = [...new Set(verbs)].map((verb) =>
    h("span.tag", {}, `${verb} ${verbs.filter((one) => one === verb).length}`),
  );
  const open = isOpen("next", isReport);
  const [shown, more] = folded("next rows", rows, 8, "changes");
  const toggle = button(open ? "Hide the steps" : "Show the steps", () => setOpen("next", !open), {
    "aria-expanded": open,
  });
  return card(
    "next",
    isReport ? "Transition" : "Pending",
    [h("span.buttons", {}, count(rows.length, "change"), counts), toggle],
    open && [table(["Resource or node", "Change", "Where", "Reason"], shown), more, steps(model, [])],
  );
}

/** @param {Model} model */
export function overview(model) {
  const isUnfiltered = !address.search;
  return [
    isUnfiltered && news(model.state),
    model.health && attention(model.health, model),
    isUnfiltered && transition(model),
    nodes(model),
    resources(model),
  ];
}
