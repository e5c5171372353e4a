"use strict";
// Texts of the cluster become text nodes only: nothing in a name is ever markup.
const $ = (id) => document.getElementById(id);
const view = {
  state: null, changes: [], answer: null, open: new Set(), chosen: null, at: [0, 0], advice: [], advised: null,
  // In an incident: its inputs, and the number of the one that is shown, from 1.
  inputs: [], transition: null,
};
const SIGNS = { Started: "●", Promoted: "◆", Unpromoted: "◇", Stopped: "" };
let lastSign = performance.now();

function make(tag, options = {}, ...content) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || value === null || value === false) continue;
    if (name === "click") element.addEventListener("click", value);
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...content.filter((part) => part !== null && part !== undefined));
  return element;
}

// The end of a long list is folded, and made when it is opened.
function list(texts, shown = 30) {
  const items = make("ul", {}, ...texts.slice(0, shown).map((text) => make("li", {}, text)));
  if (texts.length <= shown) return items;
  const rest = make("details", {}, make("summary", {}, `and ${texts.length - shown} more`));
  rest.addEventListener("toggle", () => rest.append(list(texts.slice(shown), Infinity)), { once: true });
  return make("div", {}, items, rest);
}

async function ask(path, question) {
  const options = question && {
    method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(question),
  };
  const response = await fetch(view.transition ? `${path}?transition=${view.transition}` : path, options);
  if (!response.ok) throw new Error((await response.json()).error);
  return response;
}

// ---- The cluster ----

async function load() {
  const asked = ++load.count;
  let state;
  try {
    state = await (await ask("/api/state")).json();
  } catch (error) {
    if (!view.transition) throw error;
    if (asked === load.count) unreadable(error);
    return;
  }
  if (asked !== load.count) return;
  view.state = state;
  $("risks-section").open = false;
  if (state.transition) describe(state);
  contact(state);
  if (view.changes.length) await whatIf();
  else show();
  if (view.chosen) why(view.chosen, false);
  advise();
}
load.count = 0;

// Advice depends on the configuration alone, so it is asked for when that has changed.
async function advise() {
  const configured = view.state.cluster?.version.split(".").slice(0, 2).join(".");
  if (!configured || configured === view.advised) return;
  view.advised = configured;
  view.advice = await (await ask("/api/advice")).json();
  show();
}

function contact(news, reason) {
  const lost = news === null || news.contact === "lost";
  const text = news === null ? reason : {
    present: "Live", recorded: "Recorded", waiting: "Waiting for the cluster",
    lost: `No contact to the cluster: ${news.reason}`,
  }[news.contact];
  document.body.classList.toggle("lost", lost);
  $("contact").className = lost ? "lost" : news.contact;
  if ($("contact").textContent !== text) $("contact").textContent = text;
}

// The rows of a long table that are out of sight.
function unseenRows() {
  const isUnseen = ({ top, bottom }) => bottom < 0 || top > innerHeight;
  return new Set([...document.querySelectorAll("#grid.long tbody tr")].filter((row) => isUnseen(row.getBoundingClientRect())));
}

// Rows in `unseen` are brought up to date when the others have been painted.
function show(unseen = new Set()) {
  const cluster = view.state.cluster;
  const name = cluster?.options.find((option) => option.name === "cluster-name")?.value;
  document.title = $("title").textContent = name ?? view.state.title;
  if (!cluster) return;
  const then = (view.answer ?? view.state.transition)?.after;
  $("facts").textContent = [
    cluster.quorate ? "quorate" : "no quorum: nothing is started",
    cluster.dc ? `led by ${cluster.dc}` : "no leader", `CIB ${cluster.version}`,
  ].join(" · ");
  $("notices").replaceChildren(...cluster.notices.map((text) => make("li", {}, text)));
  grid(cluster, then, unseen);
  if (unseen.size) afterPaint(() => setTimeout(show));
  $("legend").textContent = then
    ? `● started, ◆ promoted, ◇ unpromoted; where something changes, ${view.transition ? "before → after" : "today → then"}`
    : "● started, ◆ promoted, ◇ unpromoted, … under way, ? on a lost node";
  upcoming(cluster.next);
  const findings = [...cluster.findings, ...view.advice.map(({ text }) => ({ level: "warning", text }))];
  section("findings", findings.length, "remark", "about the configuration", findings.map((finding) =>
    make("li", { class: finding.level }, finding.text)));
  options(cluster.options);
  afterPaint(() => { document.documentElement.dataset.ready ??= Math.round(performance.now()); });
}

function section(id, count, thing, what, items) {
  $(`${id}-section`).hidden = count === 0;
  $(`${id}-title`).textContent = `${count} ${thing}${count === 1 ? "" : "s"} ${what}`;
  $(id).replaceChildren(...items);
}

function planLines(plan) {
  const places = (line) => [line.origin, line.destination].filter(Boolean).join(" → ");
  return [
    ...plan.nodes.map((line) => `${line.task} ${line.node}: ${line.reason}`),
    ...plan.resources.map((line) =>
      `${line.verb} ${line.resource} ${places(line)}${line.reason ? ` (${line.reason})` : ""}${line.blocked ? ", not possible" : ""}`),
  ];
}

function upcoming(plan) {
  const lines = view.transition ? [] : planLines(plan);
  section("next", lines.length, "change", "the cluster is about to make", lines.map((line) => make("li", {}, line)));
}

function grid(cluster, then, unseen) {
  const hadFocus = $("grid").contains(document.activeElement);
  const columns = cluster.nodes.map((node) => node.name).join("\n");
  if (columns !== drawn.columns || drawn.size > 10000) drawn.clear();
  drawn.columns = columns;
  const later = new Map(then ? then.nodes.map((node) => [node.name, node.state]) : []);
  const nodes = cluster.nodes.map((node) => {
    const next = later.get(node.name) ?? node.state;
    const state = next === node.state ? node.state : `${node.state} → ${next}`;
    return make("th", { scope: "col", "data-id": node.name, class: node.name === view.chosen && "chosen" },
      node.name, make("small", { class: next }, node.state === "online" && next === "online" ? "" : state));
  });
  $("grid").tHead.replaceChildren(make("tr", {}, make("th", {}, "Resource"), ...nodes));
  const rows = [];
  const laterRows = new Map(then ? flat(then.resources).map((row) => [row.id, row]) : []);
  const add = (row, depth) => {
    const last = drawn.get(row.id)?.element;
    rows.push(unseen.has(last) ? last : line(cluster, row, then ? laterRows.get(row.id) : row, depth, later));
    if (row.parts && view.open.has(row.id)) row.parts.forEach((part) => add(part, depth + 1));
  };
  cluster.resources.forEach((row) => add(row, 0));
  $("grid").classList.toggle("long", rows.length > 60);
  $("grid").style.setProperty("--nodes", nodes.length);
  update($("grid").tBodies[0], rows);
  place(...view.at, hadFocus);
}

// Children that stay are left in place, so the browser keeps their style and layout.
function update(parent, children) {
  const wanted = new Set(children);
  for (const child of [...parent.children]) if (!wanted.has(child)) child.remove();
  let next = parent.firstChild;
  for (const child of children) {
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

const afterPaint = (action) => requestAnimationFrame(() => setTimeout(action));

const flat = (rows) => rows.flatMap((row) => [row, ...flat(row.parts ?? [])]);

// Most cells are empty: copies of one are made quickly.
const EMPTY = make("td", {}, "–");

// Lines as they were drawn last, by id: one that shows the same is used again.
const drawn = new Map();

function line(cluster, row, then, depth, later) {
  const state = (node) => [node.name, later.get(node.name) ?? node.state, node.state];
  const places = cluster.nodes.filter((node) => row.on[node.name] || then?.on[node.name]).map(state);
  const key = JSON.stringify([row, then?.on, places, depth, view.open.has(row.id), row.id === view.chosen]);
  const last = drawn.get(row.id);
  if (last?.key === key) return last.element;
  const element = last?.element ?? make("tr");
  element.replaceChildren(...draw(cluster, row, then, depth, later));
  drawn.set(row.id, { key, element });
  return element;
}

function draw(cluster, row, then, depth, later) {
  const fold = row.parts ? (view.open.has(row.id) ? "▾" : "▸") : "";
  const head = make("th", {
    scope: "row", "data-id": row.id, "data-fold": row.parts && "yes", title: row.agent ?? row.kind,
    "aria-expanded": row.parts && String(view.open.has(row.id)),
    class: `depth${Math.min(depth, 3)}${row.id === view.chosen ? " chosen" : ""}`,
  }, make("span", { class: "fold" }, fold), row.id, ...row.signs.map((sign) => make("span", { class: `sign ${sign}` }, sign)));
  const isLost = (state) => ["offline", "unclean"].includes(state);
  const cells = cluster.nodes.map((node) => {
    const [now, next] = [row.on[node.name], then?.on[node.name]];
    if (!now && !next) return EMPTY.cloneNode(true);
    const nodeThen = later.get(node.name) ?? node.state;
    const changed = now?.role !== next?.role || now?.count !== next?.count
      || (next && isLost(node.state) !== isLost(nodeThen));
    if (!changed) return make("td", {}, ...cell(now, row, node.state));
    const kind = !next || isLost(nodeThen) ? "gone" : "new";
    return make("td", { class: kind }, ...cell(now, row, node.state), " → ", ...cell(next, row, nodeThen));
  });
  return [head, ...cells];
}

function cell(state, row, node) {
  if (!state) return ["–"];
  if (node === "offline" || node === "unclean") return [make("span", { class: "failed", title: "perhaps still active" }, "?")];
  const sign = SIGNS[state.role] ?? "…";
  const kind = row.signs.includes("failed") && !row.parts ? "failed" : (SIGNS[state.role] === undefined ? "under-way" : state.role);
  const word = state.role === "Started" ? "" : ` ${state.role.toLowerCase()}`;
  const shown = make("span", { class: kind, role: "img", "aria-label": state.role }, sign);
  if (word) shown.append(make("span", { class: "word" }, word));
  return state.count > 1 ? [shown, ` ${state.count}`] : [shown];
}

// ---- Keys and clicks in the grid ----

const lines = () => [...$("grid").rows];

function place(row, column, focus) {
  const all = lines();
  row = Math.max(0, Math.min(row, all.length - 1));
  column = Math.max(0, Math.min(column, all[row].cells.length - 1));
  $("grid").querySelectorAll("[tabindex]").forEach((element) => element.removeAttribute("tabindex"));
  const target = all[row].cells[column];
  target.setAttribute("tabindex", 0);
  view.at = [row, column];
  if (focus) target.focus();
}

// The node of a column's head, else the resource of the row.
const subject = (target) => target.dataset.id ?? target.parentNode.cells[0].dataset.id;

function fold(id) {
  if (!view.open.delete(id)) view.open.add(id);
  show();
}

$("grid").addEventListener("click", (event) => {
  const target = event.target.closest("th, td");
  if (!target) return;
  place(target.parentNode.rowIndex, target.cellIndex, true);
  const id = subject(target);
  if (event.target.classList.contains("fold") && target.dataset.fold) fold(id);
  else if (id) why(id, true);
});

$("grid").addEventListener("keydown", (event) => {
  const [row, column] = view.at;
  const moves = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1], PageDown: [15, 0], PageUp: [-15, 0], Home: [0, -1e6], End: [0, 1e6] };
  const target = event.target.closest("th, td");
  if (event.ctrlKey || event.altKey || event.metaKey || !target) return;
  const id = subject(target);
  if (moves[event.key]) place(row + moves[event.key][0], column + moves[event.key][1], true);
  else if (event.key === "Enter" && id) why(id, true);
  else if (event.key === " " && target.parentNode.cells[0].dataset.fold) fold(id);
  else if (event.key === "f" && id) fails(id, view.state.cluster.nodes[column - 1]?.name);
  else return;
  event.preventDefault();
});

document.addEventListener("keydown", (event) => {
  if (event.target.tagName === "INPUT" || event.ctrlKey || event.altKey || event.metaKey) return;
  if (event.key === "u") undo();
  if (event.key === "n") step(1);
  if (event.key === "p") step(-1);
  if (event.key === "Escape") place(...view.at, true);
});

// ---- Why ----

async function why(id, focus) {
  const asked = ++why.count;
  view.chosen = id;
  for (const element of $("grid").querySelectorAll("thead th, tbody th")) {
    element.classList.toggle("chosen", element.dataset.id === id);
  }
  let content;
  try {
    content = reasons(await (await ask("/api/why", { id, changes: view.changes })).json());
  } catch (error) {
    content = [make("p", { class: "error" }, error.message)];
  }
  if (asked !== why.count) return;
  $("why").replaceChildren(...content);
  $("why").dataset.id = id;
  if (focus && matchMedia("(max-width: 60rem)").matches) $("why").scrollIntoView({ block: "start" });
}
why.count = 0;

function reasons(answer) {
  const [first, ...others] = answer.placements;
  const out = [make("h2", {}, `Why: ${answer.id}`), make("p", {}, answer.summary)];
  if (view.changes.length) out.push(make("p", { class: "warning" }, "After your changes."));
  if (answer.points.length) out.push(list(answer.points));
  for (const remedy of answer.remedies) out.push(make("p", {}, remedy.text, ":"), make("code", {}, remedy.command));
  if (first) out.push(...ranked(first));
  for (const step of answer.steps) {
    out.push(make("h3", { class: step.blocked && "harm" }, step.blocked ? "Not possible" : "About to be done"),
      make("p", {}, step.actions), make("div", { class: "because" }, ...step.because.map((text) => make("p", {}, `because ${text}`))));
  }
  for (const part of others) {
    out.push(make("details", { open: others.length < 3 }, make("summary", {}, `${part.id}: ${part.summary}`), ...ranked(part)));
  }
  out.push(...questions(answer));
  return out;
}

function ranked(placement) {
  const out = placement.remarks.map((text) => make("p", {}, text));
  if (!placement.nodes.length) return out;
  const rows = placement.nodes.flatMap((node) => [
    make("dt", { class: node.verdict === "chosen" && "Started" }, node.score),
    make("dd", {}, make("b", {}, node.node), node.verdict ? `, ${node.verdict}` : "",
      ...node.parts.map((part) => make("div", {}, `${part.change} ${part.text}${part.constraint ? ` [${part.constraint}]` : ""}`))),
  ]);
  return [...out, make("h3", {}, "Scores"), make("dl", {}, ...rows)];
}

// ---- What if ----

/// What can be tried on what was asked about.
function questions(answer) {
  const { cluster } = view.state;
  const out = [make("h3", {}, "What if …")];
  const choice = (text, change) => make("button", { type: "button", click: () => add(change) }, text);
  if (answer.kind === "node") {
    const node = answer.id;
    const state = cluster.nodes.find((known) => known.name === node)?.state;
    out.push(choice("it fails", { change: "node-fails", node }), choice("it is in standby", { change: "standby", node, on: true }));
    if (state === "standby") out.push(choice("it leaves standby", { change: "standby", node, on: false }));
    if (["offline", "unclean"].includes(state)) out.push(choice("it joins", { change: "node-joins", node }));
    return out;
  }
  const row = flat(cluster.resources).find((known) => known.id === answer.id);
  const base = (row?.id ?? answer.id).split(":")[0];
  for (const part of flat(row ? [row] : []).filter((part) => !part.parts)) {
    for (const node of Object.keys(part.on).slice(0, 3)) {
      out.push(choice(`${part.id} fails on ${node}`, { change: "resource-fails", resource: part.name, node }));
    }
    if (out.length > 12) break;
  }
  out.push(choice("it shall be stopped", { change: "meta", resource: base, name: "target-role", value: "Stopped" }));
  const names = new Set(flat(row ? [row] : []).flatMap((part) => [part.id, part.name]).concat(base));
  const concerned = cluster.constraints.filter((constraint) => constraint.resources.some((name) => names.has(name)));
  for (const constraint of concerned) {
    const { id, weight } = constraint;
    const change = (value) => add({ change: "constraint", id, set: [weight.name, value] });
    out.push(setting(`${constraint.text} [${id}]`, weight, change, () => add({ change: "constraint", id, set: null })));
  }
  return out;
}

function setting(text, weight, change, remove) {
  const input = weight && make("input", { value: weight.value, "aria-label": `${weight.name} of ${text}` });
  input?.addEventListener("change", () => change(input.value));
  return make("div", { class: "setting" }, make("span", {}, text), input, make("button", { type: "button", click: remove }, "without it"));
}

function options(all) {
  const set = (name, value) => add({ change: "option", name, value });
  const known = all.map((option) => setting(option.name, option, (value) => set(option.name, value), () => set(option.name, null)));
  const name = make("input", { placeholder: "option", "aria-label": "name of another option" });
  const value = make("input", { placeholder: "value", "aria-label": "its value" });
  const more = make("div", { class: "setting" }, name, value,
    make("button", { type: "button", click: () => name.value && set(name.value, value.value) }, "what if"));
  if (!$("options").contains(document.activeElement)) $("options").replaceChildren(...known, more);
}

function fails(id, node) {
  if (view.state.cluster.nodes.some((known) => known.name === id)) return add({ change: "node-fails", node: id });
  const row = flat(view.state.cluster.resources).find((known) => known.id === id);
  const leaf = row && flat([row]).find((part) => !part.parts && (node ? part.on[node] : Object.keys(part.on).length));
  if (leaf) add({ change: "resource-fails", resource: leaf.name, node: node ?? Object.keys(leaf.on)[0] });
}

function add(change) {
  view.changes.push(change);
  again();
}

function undo() {
  if (view.changes.pop()) again();
}

async function again() {
  await whatIf();
  if (view.chosen) why(view.chosen, false);
}

function told(change) {
  const { node, resource, name, value, id, ticket } = change;
  return {
    "node-fails": `${node} fails`, "node-joins": `${node} joins`, "resource-fails": `${resource} fails on ${node}`,
    standby: `${node} ${change.on ? "is put in standby" : "leaves standby"}`,
    ticket: `ticket ${ticket} is ${change.granted ? "granted" : "revoked"}`,
    option: value === null ? `without option ${name}` : `${name} = ${value}`,
    meta: value === null ? `${resource} without ${name}` : `${resource}: ${name} = ${value}`,
    constraint: change.set ? `${id}: ${change.set.join(" = ")}` : `without ${id}`,
  }[change.change];
}

async function whatIf() {
  const asked = ++whatIf.count;
  const started = performance.now();
  const panel = $("if");
  panel.hidden = view.changes.length === 0;
  if (panel.hidden) {
    view.answer = null;
    panel.replaceChildren();
    return show();
  }
  let error = null;
  let answer = null;
  try {
    answer = await (await ask("/api/what-if", { changes: view.changes })).json();
  } catch (refusal) {
    error = refusal.message;
  }
  if (asked !== whatIf.count) return;
  view.answer = answer;
  show(unseenRows());
  panel.replaceChildren(make("h2", {}, "What if"), list(view.changes.map(told)),
    make("button", { type: "button", click: undo }, "Undo the last"),
    make("button", { type: "button", click: () => { view.changes = []; again(); } }, "Undo all"),
    ...(error ? [make("p", { class: "error" }, error)] : outcome(answer)));
  afterPaint(() => { panel.dataset.ms = Math.round(performance.now() - started); });
}
whatIf.count = 0;

function outcome(answer) {
  const { cluster } = view.state;
  const places = (all) => all.map((place) => place.role === "Started" ? place.node : `${place.node} (${place.role})`).join(", ") || "nowhere";
  const out = [make("p", { class: answer.stable ? "Started" : "harm" }, `Then ${answer.ending}, after ${answer.actions} actions.`)];
  if (answer.quorum_lost) out.push(make("p", { class: "harm" }, "Quorum is lost with it."));
  if (cluster.next.resources.length) out.push(make("p", {}, "This includes what the cluster is about to do anyway."));
  out.push(make("h3", {}, answer.moved.length ? "Elsewhere at the end" : "Everything stays where it is"));
  out.push(list(answer.moved.map((moved) => `${moved.resource}: ${places(moved.before)} → ${places(moved.after)}`)));
  answer.plan.forEach((plan, number) => out.push(make("details", { open: number === 0 && planLines(plan).length < 12 },
    make("summary", {}, `Transition ${number + 1}`), list(planLines(plan)))));
  if (answer.skipped.length) out.push(list(answer.skipped));
  const survey = make("div", { id: "survey" });
  out.push(make("button", { type: "button", click: () => failures(survey, view.changes) }, "And then any one or two nodes fail?"),
    make("button", { type: "button", click: save }, "Save as CIB"), survey);
  if (answer.commands.length) out.push(make("h3", {}, "As commands"), ...answer.commands.map((command) => make("code", {}, command)));
  return out;
}

async function failures(place, changes) {
  place.replaceChildren(make("p", {}, "Trying every failure …"));
  try {
    const all = await (await ask("/api/survey", { changes })).json();
    const harm = all.filter((failure) => !failure.harmless);
    const text = (failure) => [failure.failure, failure.lost.length ? `: ${failure.lost.join(", ")} would run nowhere` : `: ${failure.ending}`,
      failure.fewer.length ? `; fewer instances of ${failure.fewer.join(", ")}` : "", failure.quorum_lost ? "; quorum is lost" : ""].join("");
    place.replaceChildren(make("p", {}, `${all.length} failures tried, ${harm.length} do harm.`), list(harm.slice(0, 200).map(text)));
    place.dataset.tried = all.length;
  } catch (error) {
    place.replaceChildren(make("p", { class: "error" }, error.message));
  }
}

$("risks-section").addEventListener("toggle", ({ target }) => target.open && failures($("risks"), []));

async function save() {
  const blob = await (await ask("/api/export", { changes: view.changes })).blob();
  const link = make("a", { href: URL.createObjectURL(blob), download: "cib.xml" });
  link.click();
  URL.revokeObjectURL(link.href);
}

// ---- Incidents ----

async function openIncident() {
  view.inputs = await (await ask("/api/transitions")).json();
  for (const [index, { time, name }] of view.inputs.entries()) {
    $("inputs").append(make("option", { value: index + 1 }, `${index + 1}. ${time} ${name}`));
  }
  $("incident").hidden = false;
  $("earlier").addEventListener("click", () => step(-1));
  $("later").addEventListener("click", () => step(1));
  $("inputs").addEventListener("change", () => { location.hash = $("inputs").value; });
  addEventListener("hashchange", turnTo);
  turnTo();
}

// The address has the number of the transition, so a link leads to it.
const addressed = () => Math.max(1, Math.min(parseInt(location.hash.slice(1), 10) || 1, view.inputs.length));

function step(by) {
  if (view.inputs[addressed() + by - 1]) location.hash = addressed() + by;
}

function turnTo() {
  $("inputs").value = view.transition = addressed();
  $("earlier").ariaDisabled = view.transition === 1;
  $("later").ariaDisabled = view.transition === view.inputs.length;
  if (view.changes.splice(0).length) whatIf();
  load().catch(failed);
}

function tellTransition(...content) {
  $("transition").replaceChildren(make("h2", {}, `Transition ${view.transition} of ${view.inputs.length}`), ...content);
}

function describe({ cluster, transition }) {
  const plan = planLines(cluster.next);
  $("cluster").hidden = $("why").hidden = false;
  tellTransition(...(transition.news.length ? [make("h3", {}, "Since the one before"), list(transition.news)] : []),
    make("h3", {}, "Planned"), plan.length ? list(plan) : make("p", {}, "Nothing starts, stops or moves."));
}

function unreadable(error) {
  $("cluster").hidden = $("why").hidden = true;
  $("facts").textContent = "";
  tellTransition(make("p", { class: "error" }, error.message));
}

// ---- Contact ----

const failed = (error) => contact(null, error.message);
(document.body.dataset.shows === "incident" ? openIncident() : load()).catch(failed);

const events = new EventSource("/api/events");
let cut = false;
function alive() {
  lastSign = performance.now();
  if (cut) load().then(() => { cut = false; }, () => {});
}
events.addEventListener("alive", alive);
events.addEventListener("state", (event) => {
  alive();
  const news = JSON.parse(event.data);
  contact(news);
  if (news.contact === "present" && Number(event.lastEventId) !== view.state?.number) load().catch(failed);
});
function lost() {
  cut = true;
  contact(null, "No contact to the page's server; what you see is old");
}
events.addEventListener("error", lost);
setInterval(() => { if (performance.now() - lastSign > 6000) lost(); }, 1000);
