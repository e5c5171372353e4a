// Draws the whole page from the address (address.js), this tab's state (store.js) and the server's answers (api.js).
// Any change of those draws it again; dom.js touches only the elements that differ.

/** @import { Health, State } from "./api.js" */
/** @import { Child } from "./dom.js" */
/** @import { Model } from "./model.js" */
import { address } from "./address.js";
import { Query } from "./api.js";
import { attention } from "./attention.js";
import { isValid } from "./changes.js";
import { catchUp, connect } from "./connection.js";
import { h, render } from "./dom.js";
import { header, showInTab, staleness } from "./header.js";
import { incidents } from "./incidents.js";
import { keys, listenToKeys } from "./keyboard.js";
import { modelOf } from "./model.js";
import { overview } from "./overview.js";
import { answered } from "./parts.js";
import { stepper } from "./report.js";
import { drawWith, ui, update } from "./store.js";
import { survival } from "./survival.js";
import { whatIf } from "./whatif.js";
import { why } from "./why.js";

/** Links, votes and the watchdog are not in the CIB, so they are polled. */
const POLL_MS = 5000;

const VIEWS = new Map(
  Object.entries(
    /** @type {Record<string, (model: Model) => Child>} */ ({
      "": overview,
      incidents,
      survival,
      "what-if": whatIf,
    }),
  ),
);

/** @type {Query<State>} */
const state = new Query();
/** @type {Query<Health>} */
const health = new Query();
/** @type {Model | undefined} */
let model;

const app = /** @type {HTMLElement} */ (document.getElementById("app"));
/** Here the explanation covers the page; base.css has the same width. */
const narrow = matchMedia("(max-width: 62rem)");
const widths = new ResizeObserver(([{ contentRect }]) => {
  if (!contentRect.width || Math.abs(contentRect.width - ui.width) < 1) return;
  ui.width = contentRect.width;
  requestAnimationFrame(update);
});

/** The element that opened the explanation. @type {Element | null} */
let opener = null;
let shownView = "";

/**
 * The focus follows the explanation only if its own element is gone or covered.
 * @param {Element | null} focused
 */
function keepFocus(focused) {
  const panel = document.getElementById("why");
  if (focused !== document.body && focused?.isConnected && !focused.closest("#why")) opener = focused;
  const isLost = focused && focused !== document.body && (!focused.isConnected || focused.closest("[inert]"));
  if (!isLost) return;
  const target = panel ?? (opener?.isConnected ? opener : document.querySelector("main"));
  if (target instanceof HTMLElement) target.focus({ preventScroll: true });
}

/** @param {string} view */
function content(view) {
  if (model) return VIEWS.get(view)?.(model);
  if (view === "incidents") return incidents();
  return [
    health.value && attention(health.value),
    answered(state, "Loading…", () => h("p.empty", {}, "The cluster's state has not arrived yet.")),
  ];
}

function draw() {
  if (state.value) catchUp(state.value.number);
  state.read("/api/state", { keep: true });
  health.read("/api/health", { version: `${ui.version} ${ui.tick}`, keep: true });
  model = state.value?.cluster ? modelOf(state.value, state.value.cluster, health.value) : undefined;
  const view = VIEWS.has(address.view) ? address.view : "";
  const [stale, focused] = [staleness(state.value), document.activeElement];
  const banner = stale && h("p.stale", { id: "stale", role: "alert" }, h("b", {}, "This page is out of date. "), stale);
  const inert = Boolean(model && address.id) && narrow.matches;
  const panel =
    model && address.id && why(model, ["what-if", "survival"].includes(view) ? address.changes.filter(isValid) : [], inert && banner);
  render(app, [
    !inert && banner,
    h("header", { inert }, header(view, state.value, health), ui.source === "report" && stepper()),
    h(
      "div.body",
      { "data-stale": Boolean(stale) },
      h("main", { inert, tabindex: 0 }, h("div.content", {}, content(view), keys())),
      panel,
    ),
  ]);
  const main = /** @type {HTMLElement} */ (app.querySelector("main"));
  if (view !== shownView) main.scrollTop = 0;
  shownView = view;
  widths.observe(main);
  keepFocus(focused);
  showInTab(state.value, health);
  if (model && health.value) timePaint(ui.isComplete ? "complete" : "ready");
}

/**
 * Records when the health line was first painted with the first screen of the view, and with all of it.
 * @param {"ready" | "complete"} stage
 */
function timePaint(stage) {
  const { dataset } = document.documentElement;
  if (dataset[stage]) return;
  const painted = () => {
    dataset[stage] ??= performance.now().toFixed();
    complete();
  };
  requestAnimationFrame(() => setTimeout(painted));
}

function complete() {
  ui.isComplete = true;
  update();
}

drawWith(draw);
connect();
// The health of a node whose daemons hang takes seconds.
setTimeout(complete, 1000);
listenToKeys(() => model);
narrow.addEventListener("change", update);
if (ui.source === "live") {
  setInterval(() => {
    if (!ui.cutAt) ui.tick++;
    update();
  }, POLL_MS);
}
