// Steps through the scheduler inputs of a report.

/** @import { State } from "./api.js" */
import { address, go } from "./address.js";
import { Query } from "./api.js";
import { control, h } from "./dom.js";
import { button, card } from "./parts.js";

/** A report can have 50,000 inputs; the list has those near the present one. */
const NEAR = 250;

/** @type {Query<{name: string, time: string}[]>} */
const query = new Query();

/** @param {number} by */
export function step(by) {
  if (query.value?.[address.transition + by - 1]) go({ transition: address.transition + by });
}

export function stepper() {
  const [{ transition }, inputs] = [address, query.read("/api/transitions").value ?? []];
  if (inputs.length && transition > inputs.length) go({ transition: inputs.length }, true);
  const first = Math.max(1, transition - NEAR);
  const options = inputs
    .slice(first - 1, transition + NEAR)
    .map(({ name, time }, index) =>
      h("option", { key: first + index, value: String(first + index) }, `${first + index}. ${time} ${name}`),
    );
  const onchange = (/** @type {Event} */ event) => go({ transition: Number(control(event).value) });
  return (
    inputs.length > 0 &&
    h(
      "nav.stepper",
      { "aria-label": "Transitions" },
      button("← Previous", () => step(-1), { "aria-disabled": transition === 1 }),
      button("Next →", () => step(1), { "aria-disabled": transition === inputs.length }),
      h("b", {}, `Transition ${transition} of ${inputs.length}`),
      h("select", { "aria-label": "Scheduler input", value: String(transition), onchange }, options),
    )
  );
}

/** @param {State} state */
export function news({ transition }) {
  return (
    Boolean(transition?.news.length) &&
    card(
      "news",
      "Since the previous transition",
      null,
      h(
        "ul.inset.points",
        {},
        transition?.news.map((text) => h("li", {}, text)),
      ),
    )
  );
}
