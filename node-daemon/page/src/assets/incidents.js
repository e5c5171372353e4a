// The incidents that `why` finds, each as a timeline of outages and events.

/** @import { Child } from "./dom.js" */
import { address, link } from "./address.js";
import { Query } from "./api.js";
import { h } from "./dom.js";
import { card, folded, mark, prose, status } from "./parts.js";
import { isOpen, setOpen, ui } from "./store.js";
import { count, dateTime, duration, listed } from "./words.js";

/**
 * @typedef {object} Incident
 * @property {number} began_ms
 * @property {string} cause
 * @property {{text: string, offset_ms: number, duration_ms: number | null, migration: boolean}[]} outages
 * @property {{text: string, offset_ms: number, kind: string}[]} events
 * @property {number} omitted
 * @typedef {{incidents: Incident[], earlier_incidents: number, near_misses: string[], records: string[], missing: string[]}} Latest
 */

/** @type {Query<Latest>} */
const query = new Query();
const TONES = new Map([
  ["fault", "bad"],
  ["recovery", "ok"],
]);
/** The server caches the records, so an event's own request may be too early. Later ticks catch up. */
const seen = { version: -1, tick: 0 };

/**
 * A round number of milliseconds, of which at most five cover the span.
 * @param {number} span
 */
function interval(span) {
  const steps = [1, 2, 5, 10, 20, 50, 100, 200, 500].concat(
    [1, 2, 5, 10, 20, 60, 120, 300, 600, 1800, 3600].map((s) => s * 1000),
  );
  return steps.find((step) => step * 5 >= span) ?? Math.ceil(span / 5 / 3600000) * 3600000;
}

/** @param {Incident} incident @param {string} key */
function timeline({ outages, events, omitted }, key) {
  const span = Math.max(
    1,
    ...events.map((event) => event.offset_ms),
    ...outages.map((one) => one.offset_ms + (one.duration_ms ?? 0)),
  );
  const step = interval(span);
  const ticks = Math.ceil(span / step);
  const share = (/** @type {number} */ ms) => `${(100 * ms) / (ticks * step)}%`;
  /** @param {Child} time @param {Child} text @param {Child} shape */
  const line = (time, text, shape) =>
    h("li", {}, h("span.time", {}, time), h("span", {}, text), h("span.track", { "aria-hidden": true }, shape));
  const [bars, moreBars] = folded(`outages ${key}`, outages, 8, "outages");
  const [points, morePoints] = folded(`events ${key}`, events, 20, "events");
  return h(
    "div.timeline",
    { style: { "--ticks": String(ticks) } },
    h(
      "ul.axis",
      { "aria-hidden": true },
      line(
        "",
        "",
        Array.from({ length: ticks + 1 }, (_, tick) =>
          h("span", { style: { left: share(tick * step) } }, tick ? duration(tick * step) : "0"),
        ),
      ),
    ),
    h(
      "ul",
      { "aria-label": "Outages" },
      bars.map(({ text, offset_ms, duration_ms, migration }) =>
        line(
          migration ? "Migration" : "Outage",
          h("b", {}, prose(text.replace(" -> ", " → "))),
          h("span.span", {
            "data-tone": migration ? "busy" : "bad",
            "data-open": duration_ms === null,
            style: { left: share(offset_ms), width: share(duration_ms ?? ticks * step - offset_ms) },
          }),
        ),
      ),
    ),
    moreBars,
    h(
      "ol",
      { "aria-label": "Events" },
      points.map(({ text, offset_ms, kind }) =>
        line(
          `+${(offset_ms / 1000).toFixed(3)} s`,
          prose(text),
          h("span.point", { style: { left: share(offset_ms) } }, mark(TONES.get(kind) ?? "idle")),
        ),
      ),
    ),
    morePoints,
    omitted > 0 && h("p.faint", {}, `${count(omitted, "more line")}: run understudy why.`),
  );
}

/** @param {Latest} latest */
function list({ incidents, earlier_incidents }) {
  return incidents.map((incident, index) => {
    // Counted from the oldest, so that a new incident does not change which ones are open.
    const key = `incident ${address.of} ${earlier_incidents + incidents.length - index}`;
    const open = isOpen(key, index === 0);
    const toggle = { type: "button", "aria-expanded": open, onclick: () => setOpen(key, !open) };
    return h(
      "div.incident",
      { key },
      h(
        "h3",
        {},
        h(
          "button.disclose",
          toggle,
          h(
            "span",
            {},
            h("span.faint.name", {}, dateTime(new Date(incident.began_ms))),
            "Cause: ",
            h("b", {}, prose(incident.cause)),
          ),
        ),
      ),
      open && timeline(incident, key),
    );
  });
}

export function incidents() {
  const { of } = address;
  const title = of ? `Incidents of ${of}` : "Incidents";
  if (ui.source === "file") {
    return card(
      "incidents",
      title,
      null,
      h(
        "p.empty",
        {},
        "A CIB file has no record of events. Open a running cluster, or an archive from understudy report.",
      ),
    );
  }
  if (seen.version !== ui.version) [seen.version, seen.tick] = [ui.version, ui.tick];
  const version = `${ui.version} ${Math.min(ui.tick - seen.tick, 7)}`;
  const { value, error } = query.read(of ? `/api/incidents?id=${encodeURIComponent(of)}` : "/api/incidents", {
    version,
  });
  const all = of && h("a.plain", link({ of: "" }), "Show all incidents");
  if (!value)
    return card(
      "incidents",
      title,
      all,
      h("p.empty", {}, error ? `No incidents can be shown: ${error}.` : "Reading the nodes' records…"),
    );
  const { records, missing, near_misses, earlier_incidents } = value;
  return card(
    "incidents",
    title,
    [h("span", {}, `From the records of ${listed(records.slice(0, 5), records.length)}`), all],
    missing.length > 0 &&
      h("p.inset", {}, status("warn", `No record from ${listed(missing.slice(0, 5), missing.length)}`)),
    value.incidents.length ? list(value) : h("p.empty", {}, "No incident is recorded."),
    earlier_incidents > 0 &&
      h("p.inset.faint", {}, `${count(earlier_incidents, "earlier incident")}: run understudy why with --last.`),
    near_misses.length > 0 &&
      h(
        "div.inset",
        {},
        h("h3", {}, "Near misses", h("span.faint", {}, "More than half of a timeout was used.")),
        h(
          "ul.points",
          {},
          near_misses.map((text) => h("li", {}, text)),
        ),
      ),
  );
}
