// Shortcuts, and arrow keys within the groups of controls that are one stop for the Tab key.

/** @import { Model } from "./model.js" */
import { address, go, tryChange } from "./address.js";
import { h } from "./dom.js";
import { flat } from "./model.js";
import { step } from "./report.js";
import { setOpen, ui, update } from "./store.js";

const PAGE = 15;

/**
 * The attributes for each member of a group, whose element has `data-roving`.
 * @param {string} group
 * @param {string[]} keys
 */
export function roving(group, keys) {
  const last = ui.cursor.get(group);
  const cursor = last !== undefined && keys.includes(last) ? last : keys[0];
  return (/** @type {string} */ key) => ({ "data-key": key, tabindex: key === cursor ? 0 : -1 });
}

/** @param {HTMLElement} group @param {HTMLElement} from @param {string} key */
function move(group, from, key) {
  const members = /** @type {HTMLElement[]} */ ([...group.querySelectorAll("[data-key]")]);
  const top = members[0].getBoundingClientRect().top;
  const across = members.findIndex((member) => member.getBoundingClientRect().top > top + 4);
  const row = across < 0 ? members.length : across;
  const moves = new Map([
    ["ArrowUp", -row],
    ["ArrowDown", row],
    ["ArrowLeft", -1],
    ["ArrowRight", 1],
    ["PageUp", -PAGE * row],
    ["PageDown", PAGE * row],
    ["Home", -Infinity],
    ["End", Infinity],
  ]);
  const by = moves.get(key);
  if (by !== undefined) members[Math.max(0, Math.min(members.indexOf(from) + by, members.length - 1))].focus();
  return by !== undefined;
}

/** @param {HTMLElement} row @param {string} key */
function inTable(row, key) {
  const open = new Map([
    [" ", row.ariaExpanded === "false"],
    ["ArrowRight", true],
    ["ArrowLeft", false],
  ]).get(key);
  if (key === "Enter") row.click();
  else if (open === undefined) return false;
  else if (row.ariaExpanded) setOpen(`row ${row.dataset.key}`, open);
  return true;
}

/**
 * What if the focused node fails, or the first active primitive of the focused resource.
 * @param {HTMLElement} target
 * @param {Model} [model]
 */
function fail({ dataset }, model) {
  if (dataset.node) return tryChange(["node-fails", dataset.node]);
  const id = model?.byId.get(dataset.key ?? "")?.id;
  const rows = flat(flat(model?.cluster.resources ?? []).filter((row) => row.id === id));
  const row = rows.find(({ kind, on }) => kind === "primitive" && Object.keys(on).length);
  if (row) tryChange(["resource-fails", row.name, Object.keys(row.on)[0]]);
}

function search() {
  go({ view: "" });
  queueMicrotask(() => document.getElementById("search")?.focus());
}

/** @param {HTMLElement} target */
function escape(target) {
  if (address.id) return go({ id: "" });
  if (target.id === "search") go({ search: "" }, true);
  queueMicrotask(focusResult);
}

/** The current row of the resources, or else a node. */
function focusResult() {
  const result = document.querySelector(".row[tabindex='0']") ?? document.querySelector("[data-node]");
  if (result instanceof HTMLElement) result.focus();
}

/** @param {() => Model | undefined} model */
export function listenToKeys(model) {
  document.addEventListener("focusin", (event) => {
    const target = /** @type {HTMLElement} */ (event.target);
    const group = /** @type {HTMLElement | null} */ (target.closest("[data-roving]"))?.dataset.roving;
    if (!group || !target.dataset.key || target.tabIndex === 0) return;
    ui.cursor.set(group, target.dataset.key);
    update();
  });
  document.addEventListener("keydown", (event) => {
    const [target, key] = [/** @type {HTMLElement} */ (event.target), event.key];
    if (target.id === "search" && ["Enter", "ArrowDown"].includes(key)) {
      event.preventDefault();
      return focusResult();
    }
    const isTyping = target.matches("input:not([type=checkbox]), select") && key !== "Escape";
    if (isTyping || event.ctrlKey || event.altKey || event.metaKey) return;
    const group = /** @type {HTMLElement | null} */ (target.closest("[data-roving]"));
    const shortcut = new Map([
      ["/", search],
      ["Escape", () => escape(target)],
      ["f", () => fail(target, model())],
      ["u", () => go({ changes: address.changes.slice(0, -1) })],
      ["n", () => step(1)],
      ["p", () => step(-1)],
    ]).get(key);
    shortcut?.();
    const isHandled =
      shortcut || (target.matches(".row") && inTable(target, key)) || (group && move(group, target, key));
    if (isHandled) event.preventDefault();
  });
}

export function keys() {
  const all = [
    ["/", "search"],
    ["↑ ↓", "move"],
    ["Space", "expand"],
    ["Enter", "why"],
    ["Esc", "close"],
    ["f", "what if it fails"],
    ["u", "undo"],
  ];
  if (ui.source === "report") all.push(["n p", "next and previous transition"]);
  return h(
    "p.keys.faint",
    {},
    all.map(([key, text]) => h("span", {}, h("kbd", {}, key), ` ${text}`)),
  );
}
