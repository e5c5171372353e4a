// The what-if view: a list of changes, and only what they would change.

/** @import { Answer } from "./differences.js" */
/** @import { Child } from "./dom.js" */
/** @import { Model } from "./model.js" */
import { address, go, link, tryChange } from "./address.js";
import { Query, request } from "./api.js";
import { KINDS, describe, forApi, isValid } from "./changes.js";
import { differences } from "./differences.js";
import { control, h } from "./dom.js";
import { answered, button, card, command, copyButton, explained, folded, prose, status, table, toneOf } from "./parts.js";
import { steps } from "./steps.js";
import { update } from "./store.js";
import { baseId, capital, count } from "./words.js";

/** @type {Query<Answer>} */
const query = new Query();
const CHECK_TONES = { fails: "bad", warns: "warn", holds: "ok" };
let kind = "node-fails";
let exportError = "";

/**
 * The values to suggest for each field.
 * @param {Model} model
 * @returns {Record<string, string[]>}
 */
function suggestions({ cluster, byId, hosts }) {
  return {
    node: hosts.map((host) => host.name),
    resource: [...new Set([...byId.values()].map((item) => baseId(item.id)))],
    attribute: ["target-role", "is-managed", "resource-stickiness", "migration-threshold", "priority"],
    constraint: cluster.constraints.map(({ id }) => id),
    property: ["score", "kind", "node", "loss-policy"],
    option: cluster.options.map(({ name }) => name),
    ticket: cluster.tickets.map(({ id }) => id),
  };
}

/** @param {Model} model */
function form(model) {
  const fields = KINDS.get(kind)?.fields ?? [];
  const known = suggestions(model);
  const onchange = (/** @type {Event} */ event) => {
    kind = control(event).value;
    update();
  };
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const values = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget));
    tryChange([kind, ...fields.map((field) => String(values.get(field)).trim())]);
  };
  const input = (/** @type {string} */ field) => {
    const options = known[field]?.map((value) => h("option", { key: value, value }, value));
    const attributes = { key: field, name: field, "aria-label": capital(field), required: true };
    return field === "node"
      ? h("select", attributes, options)
      : [
          h("input", { ...attributes, placeholder: field, autocomplete: "off", list: options && `${field}-list` }),
          options && h("datalist", { key: field, id: `${field}-list` }, options),
        ];
  };
  return h(
    "form.buttons.inset",
    { onsubmit },
    h(
      "select",
      { "aria-label": "Kind of change", value: kind, onchange },
      [...KINDS].map(([value, { label }]) => h("option", { value }, label)),
    ),
    fields.map(input),
    h("button", { type: "submit" }, "Add"),
  );
}

/** @param {Answer} answer @param {Model} model @returns {Child} */
function outcome(answer, model) {
  const [nodes, resources] = differences(answer, model);
  const rows = [...nodes, ...resources].map(({ id, tone, verb, before, after }) => [
    explained(id),
    status(tone, verb),
    prose(before),
    prose(after),
  ]);
  const [shown, more] = folded("differences", rows, 15, "changes");
  const { conclusion, checks } = answer;
  const tones = [toneOf(conclusion), ...checks.map(({ result }) => CHECK_TONES[result])];
  const problems = checks.filter(({ result }) => result !== "holds").length;
  const summary = [
    conclusion.reason,
    !rows.length && "Everything stays where it is.",
    problems > 0 && `The checks find ${count(problems, "problem")}.`,
  ];
  const [shownChecks, moreChecks] = folded("checks", checks, 8, "checks");
  return [
    h(
      "p.lead.inset",
      { role: "status" },
      status(["bad", "warn"].find((tone) => tones.includes(tone)) ?? "ok", summary.filter(Boolean).join(" ")),
    ),
    checks.length > 0 && [
      h(
        "ul.inset",
        { id: "checks", "aria-label": "Checks of the changed configuration" },
        shownChecks.map(({ result, text }) => h("li", {}, status(CHECK_TONES[result], text))),
      ),
      moreChecks,
    ],
    model.cluster.next.resources.length > 0 &&
      h("p.inset.faint", {}, "This includes the actions that are pending anyway."),
    answer.skipped.length > 0 &&
      h(
        "ul.inset.points",
        {},
        answer.skipped.slice(0, 10).map((text) => h("li", {}, `Not simulated: ${text}`)),
      ),
    rows.length > 0 && [table(["Resource or node", "Change", "Now", "Afterwards"], shown), more],
    steps(model, address.changes),
  ];
}

/** @param {string} path @param {string} download the file's name */
async function save(path, download) {
  try {
    const href = URL.createObjectURL(await (await request(path, { changes: forApi(address.changes) })).blob());
    Object.assign(document.createElement("a"), { href, download }).click();
    URL.revokeObjectURL(href);
    exportError = "";
  } catch (error) {
    exportError = `Failed to export ${download}: ${error instanceof Error ? error.message : error}`;
  }
  update();
}

/** @param {Answer} answer */
function takeAway({ commands }) {
  return card(
    "export",
    "Share or apply",
    "Neither file contains secrets.",
    h(
      "div.inset",
      {},
      h(
        "div.buttons",
        {},
        copyButton("Copy the link", location.href),
        button("Save as TOML", () => save("/api/policy", "what-if.toml")),
        button("Save as CIB", () => save("/api/export", "cib.xml")),
        h("a.plain", link({ view: "survival", id: "" }), "Survey further failures"),
      ),
      exportError && h("p", { role: "alert" }, status("bad", exportError)),
      commands.map(command),
    ),
  );
}

/** @param {Model} model */
export function whatIf(model) {
  const { changes } = address;
  const list = changes.map((change, index) =>
    h(
      "li.tag",
      {},
      h("span", {}, describe(change)),
      button("×", () => go({ changes: changes.filter((_, at) => at !== index) }), {
        "aria-label": `Remove: ${describe(change)}`,
      }),
    ),
  );
  const editor = card(
    "changes",
    "What if",
    "A simulation on a copy. The cluster is not changed.",
    changes.length > 0 && h("ul.buttons.inset.chips", {}, list),
    form(model),
  );
  if (!changes.length) return [editor, h("p.empty", {}, "Add a change to see what would stop, start or move.")];
  if (!changes.every(isValid))
    return [
      editor,
      h("p.empty", { role: "alert" }, status("bad", "The address has an unknown change. Remove it to continue.")),
    ];
  query.read("/api/what-if", { body: { changes: forApi(changes) } });
  return [
    editor,
    card(
      "outcome",
      "Outcome",
      null,
      answered(query, "Simulating…", (answer) => outcome(answer, model)),
    ),
    query.value && takeAway(query.value),
  ];
}
