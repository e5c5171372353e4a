// What needs attention: the findings of `status`, then advice on the configuration.

/** @import { Finding, Health } from "./api.js" */
/** @import { Model } from "./model.js" */
import { address, link } from "./address.js";
import { Query } from "./api.js";
import { h } from "./dom.js";
import { staleness } from "./header.js";
import { TONES, matches } from "./model.js";
import { card, command, folded, more, prose, status } from "./parts.js";
import { isOpen, ui } from "./store.js";
import { baseId, capital, count, listed } from "./words.js";

/** @type {Query<{text: string}[]>} */
const advice = new Query();

/** Findings that are shown before each kind is folded. */
const FEW = 6;

/** @param {Finding} finding @param {Model} [model] */
function entry({ severity, code, subject, title, reason, fix }, model) {
  const isKnown =
    model?.hosts.some((host) => host.name === subject) ||
    model?.byId.has(subject) ||
    model?.byId.has(`${baseId(subject)}:0`);
  return h(
    "li.finding",
    { key: `${code} ${subject} ${title}` },
    status(TONES[severity], capital(severity)),
    h(
      "div",
      {},
      h("h3", {}, isKnown ? h("a.plain", link({ id: subject }), prose(title)) : prose(title)),
      h("p", {}, prose(reason)),
    ),
    fix && h("div", {}, h("p.faint", {}, `${fix.advice}:`), command(fix.command)),
  );
}

/**
 * Repeats are folded, so that 400 stopped resources do not hide the ban that stopped them.
 * @param {Finding[]} findings
 * @param {Model} [model]
 */
function byKind(findings, model) {
  /** @type {Map<string, Finding[]>} */
  const kinds = new Map();
  for (const finding of findings) {
    const kind = `${finding.severity} ${finding.code}`;
    if (!kinds.get(kind)?.push(finding)) kinds.set(kind, [finding]);
  }
  return [...kinds].map(([kind, all]) => {
    const [shown, rest] = folded(kind, all, findings.length > FEW ? 1 : FEW, "like this");
    return [shown.map((finding) => entry(finding, model)), rest && h("li.rest", { key: kind }, rest)];
  });
}

/** @param {Model} model */
function remarks({ state, cluster, health }) {
  // Advice depends on the configuration alone, but a file can be edited without a new version.
  const version = ui.source === "live" && !ui.cutAt ? cluster.version.split(".", 2).join(".") : ui.version;
  const all = [
    ["Note", state.masked && "Passwords are masked, so a restart for a changed definition may come from that alone."],
    ["Note", state.mixed_version && "The nodes have different feature sets."],
    ...(advice.read("/api/advice", { version }).value ?? []).map(({ text }) => ["Advice", text]),
    ...cluster.findings.map(({ text }) => ["Scheduler", text]),
  ];
  const shown = new Set(health?.findings.flatMap(({ title, reason }) => [title, reason]));
  return all.flatMap(([label, text]) =>
    typeof text === "string" && !shown.has(text) && matches(address.search, [text])
      ? h("li.finding.advice", {}, status("idle", String(label)), h("p", {}, prose(text)))
      : [],
  );
}

/**
 * Notes and advice come last, and are folded while there are problems.
 * @param {Finding[]} findings
 * @param {boolean} hasProblems
 * @param {Model} [model]
 */
function notes(findings, hasProblems, model) {
  const all = [...findings.map((finding) => entry(finding, model)), ...(model ? remarks(model) : [])];
  const [open, most] = [isOpen("notes"), hasProblems ? 0 : 3];
  if (all.length <= most) return all;
  const text = `Show ${count(all.length - most, most ? "more note" : "note")}`;
  return [...(open ? all : all.slice(0, most)), h("li.rest.last", { key: "notes" }, more("notes", text))];
}

/** @param {Health} health @param {Model} [model] */
export function attention(health, model) {
  // Pending actions have a section of their own.
  const findings = health.findings.filter(
    ({ code, title, reason }) => code !== "transition" && matches(address.search, [title, reason]),
  );
  const [problems, harmless] = [false, true].map((isNote) =>
    findings.filter(({ severity }) => (severity === "note") === isNote),
  );
  const entries = [
    ...byKind(problems, model),
    ...(address.problems ? [] : notes(harmless, problems.length > 0, model)),
  ];
  const cause = { file: " in a file", report: " in a report" }[ui.source] ?? "";
  const unchecked = health.not_checked.length > 0 && `Not checked${cause}: ${listed(health.not_checked)}`;
  if ((address.search && !entries.length) || (staleness(model?.state) && !problems.length)) return null;
  const title = problems.length ? "Needs attention" : address.search ? "Notes" : "Nothing needs attention";
  return card("attention", title, unchecked, entries.length > 0 && h("ul", {}, entries));
}
