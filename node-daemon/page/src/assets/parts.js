// Small parts that the views share.

/** @import { Conclusion, Query } from "./api.js" */
/** @import { Attributes, Child } from "./dom.js" */
import { link } from "./address.js";
import { h } from "./dom.js";
import { isOpen, setOpen, ui, update } from "./store.js";

/**
 * Each tone has a shape as well as a colour.
 * @param {string} tone
 */
export const mark = (tone) => h("i.mark", { "data-tone": tone, "aria-hidden": true });

/**
 * A name that wraps only if it is longer than a whole line.
 * @param {string} text
 */
export const name = (text) => h("span.name", {}, text);

/**
 * Text in which lines do not break at the hyphens of names.
 * @param {string} text
 */
export const prose = (text) =>
  text.split(/(?<=^|\s)([^\s-]*-\S*)/).map((part, index) => (index % 2 ? name(part) : part));

/** @param {string} tone @param {string} text */
export const status = (tone, text) => h("span.status", { "data-tone": tone }, mark(tone), h("span", {}, prose(text)));

/** @param {Conclusion} conclusion */
export function toneOf({ verdict, cause, collateral }) {
  if (verdict === "fails" && cause !== "overload") return "bad";
  return verdict === "survives" && !collateral ? "ok" : "warn";
}

/**
 * A link to the explanation of a resource or node.
 * @param {string} id
 * @param {string} text
 */
export const explained = (id, text = id) => h("a.name", link({ id }), text);

/** @param {Child[]} items @returns {Child} */
export const joined = (items) =>
  items.map((item, index) => [index > 0 && " ", index < items.length - 1 ? h("span.name", {}, item, ",") : item]);

/** @param {Child} text @param {() => void} onclick @param {Attributes} attributes */
export const button = (text, onclick, attributes = {}) => h("button", { type: "button", onclick, ...attributes }, text);

/** @param {string} id @param {string} title @param {Child} note @param {...Child} content */
export function card(id, title, note, ...content) {
  return h(
    "section.card",
    { key: id, id, "aria-labelledby": `${id}-title` },
    h("div.card-head", {}, h("h2", { id: `${id}-title` }, title), note && h("div.faint", {}, note)),
    content,
  );
}

/**
 * The button that unfolds a list, or folds it again.
 * @param {string} key
 * @param {string} text
 */
export function more(key, text) {
  const open = isOpen(key);
  return h(
    "button.more",
    { key, type: "button", "aria-expanded": open, onclick: () => setOpen(key, !open) },
    open ? "Show fewer" : text,
  );
}

/**
 * The first of many items, and a button for the rest, which are at least two.
 * @template T
 * @param {string} key @param {T[]} items @param {number} most @param {string} what in the plural
 * @returns {[T[], Child]}
 */
export function folded(key, items, most, what) {
  if (items.length <= most + 1) return [items, null];
  return [isOpen(key) ? items : items.slice(0, most), more(key, `Show ${items.length - most} more ${what}`)];
}

/** @param {string} label @param {string} text */
export function copyButton(label, text) {
  async function copy() {
    await navigator.clipboard.writeText(text);
    ui.copied = text;
    update();
    setTimeout(() => {
      ui.copied = "";
      update();
    }, 1500);
  }
  return button(ui.copied === text ? "Copied" : label, copy);
}

/** @param {string} text */
export function command(text) {
  return h("div.command", {}, h("code", {}, prose(text)), copyButton("Copy", text));
}

/**
 * A table whose rows become blocks on a narrow screen.
 * @param {string[]} heads
 * @param {Child[][]} rows
 */
export function table(heads, rows) {
  return h(
    "table.list",
    {},
    h(
      "thead",
      {},
      h(
        "tr",
        {},
        heads.map((head) => h("th", { scope: "col" }, head)),
      ),
    ),
    h(
      "tbody",
      {},
      rows.map(([first, ...cells]) =>
        h(
          "tr",
          {},
          h("th", { scope: "row" }, first),
          cells.map((cell, index) => h("td", { "data-label": heads[index + 1] }, cell)),
        ),
      ),
    ),
  );
}

/**
 * Draws an answer, or else says that it is pending or why it was refused.
 * @template T
 * @param {Query<T>} query @param {string} pending @param {(value: T) => Child} draw
 */
export function answered(query, pending, draw) {
  if (query.value !== undefined) return draw(query.value);
  return query.error ? h("p.empty", { role: "alert" }, status("bad", query.error)) : h("p.empty", {}, pending);
}
