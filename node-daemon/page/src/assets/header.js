// The top of every view: the cluster's name, the tabs, the health line, and the warning that they are out of date.

/** @import { Health, Query, State } from "./api.js" */
import { address, go, link } from "./address.js";
import { control, h } from "./dom.js";
import { TONES } from "./model.js";
import { mark } from "./parts.js";
import { ui } from "./store.js";
import { capital, count, dateTime } from "./words.js";

const TABS = [
  ["", "Overview"],
  ["incidents", "Incidents"],
  ["survival", "Survival"],
  ["what-if", "What if"],
];

/** The tab's icon for each tone: a colour and a path. @type {Record<string, [string, string]>} */
const ICONS = {
  ok: ["#1f9d4d", "M8 1a7 7 0 100 14A7 7 0 008 1"],
  warn: ["#e0a100", "M8 1l8 14H0z"],
  bad: ["#e5372f", "M3 0l5 5 5-5 3 3-5 5 5 5-3 3-5-5-5 5-3-3 5-5-5-5z"],
  unknown: ["#8a94a0", "M1 6h14v4H1z"],
};

/**
 * Why the page is out of date, if it is.
 * @param {State} [state]
 */
export function staleness(state) {
  if (ui.cutAt) return `No connection to the web UI's server since ${dateTime(ui.cutAt)}. Retrying.`;
  if (state?.contact !== "lost") return "";
  return `${ui.source === "file" ? "The file cannot be read" : "No connection to the cluster"}: ${state.reason}.`;
}

/**
 * The overall state. A live node's assessment covers its own outage.
 * @param {State | undefined} state
 * @param {Query<Health>} query
 */
function overall(state, { value, error, isPending }) {
  // While a node is being lost, the assessment takes longer than the state.
  const isBehind =
    isPending &&
    state?.cluster?.nodes.some((node) => node.state === "unclean") &&
    !value?.findings.some(({ code }) => code === "node-unclean");
  const health = isBehind ? undefined : value;
  const isOld = ui.cutAt || (state?.contact === "lost" && (ui.source !== "live" || health?.health !== "critical"));
  if (isOld || !health) return { tone: "unknown", word: isOld || error ? "Unknown" : "Checking…", counts: "", summary: [] };
  const problems = health.findings.filter(({ severity }) => severity !== "note");
  const critical = problems.filter(({ severity }) => severity === "critical").length;
  const counts = [
    problems.length && count(problems.length, "problem"),
    critical > 0 && critical < problems.length && `${critical} critical`,
    !problems.length && health.not_checked.length && "as far as it could be checked",
  ];
  const word = health.health === "ok" ? "Healthy" : capital(health.health);
  return { tone: TONES[health.health], word, counts: counts.filter(Boolean).join(", "), summary: health.summary };
}

/** @param {State} [state] */
const clusterName = (state) =>
  state?.cluster?.options.find((option) => option.name === "cluster-name")?.value ?? state?.title ?? "Understudy";

/**
 * A tab that is left open shows the health in its title and icon.
 * @param {State | undefined} state
 * @param {Query<Health>} health
 */
export function showInTab(state, health) {
  const { tone, word } = overall(state, health);
  const [colour, path] = ICONS[tone];
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16"><path fill="${colour}" d="${path}"/></svg>`;
  const [icon, href] = [document.getElementById("icon"), `data:image/svg+xml,${encodeURIComponent(svg)}`];
  if (icon?.getAttribute("href") !== href) icon?.setAttribute("href", href);
  document.title = `${word} · ${clusterName(state)}`;
}

/** @param {State} [state] */
function source(state) {
  const file = state && state.title !== clusterName(state) ? ` ${state.title}` : "";
  if (staleness(state)) return "Disconnected";
  if (ui.source === "live") return state?.contact === "present" ? "Live" : "Connecting…";
  return `${ui.source === "file" ? "File" : "Report"}${file}, not live`;
}

function filters() {
  const oninput = (/** @type {Event} */ event) => go({ search: control(event).value }, true);
  const onchange = (/** @type {Event} */ event) => go({ problems: control(event).checked }, true);
  const label = "Search resources and nodes";
  return h(
    "div.filters",
    { role: "search" },
    h("input", {
      id: "search",
      type: "search",
      placeholder: "Search",
      "aria-label": label,
      value: address.search,
      oninput,
    }),
    h(
      "label",
      {},
      h("input", { id: "problems", type: "checkbox", checked: address.problems, onchange }),
      "Problems only",
    ),
  );
}

/** @param {string} view @param {State | undefined} state @param {Query<Health>} health */
export function header(view, state, health) {
  const { tone, word, counts, summary } = overall(state, health);
  const tabs = TABS.map(([id, text]) =>
    h(
      "a",
      { ...link({ view: id, id: "", of: "" }), "aria-current": id === view ? "page" : null },
      text,
      id === "what-if" && address.changes.length > 0 && h("span.tag", {}, address.changes.length),
    ),
  );
  const prefix = `${clusterName(state)}, `;
  const facts = (tone === "unknown" && staleness(state) ? [] : summary).map(({ area, text }) =>
    h(
      "div",
      { key: area },
      h("dt", {}, capital(area)),
      h("dd", {}, text.startsWith(prefix) ? text.slice(prefix.length) : text),
    ),
  );
  return [
    h(
      "div.bar",
      {},
      h("h1", {}, clusterName(state)),
      h("span.tag", { id: "source" }, source(state)),
      h("nav", { "aria-label": "Views" }, tabs),
      view === "" && filters(),
    ),
    h(
      "div.health",
      { id: "health", "data-tone": tone },
      h("p", { role: "status" }, mark(tone), h("strong", {}, word), counts && h("span", {}, counts)),
      facts.length > 0 && h("dl", {}, facts),
    ),
  ];
}
