// The state of this tab that is not in the address, and the request to draw again.

export const ui = {
  /** `live`, `file` or `report`. */
  source: document.body.dataset.source ?? "live",
  /** Increases whenever the server's answers may have changed. */
  version: 0,
  /** Increases every few seconds, for facts that no event announces. */
  tick: 0,
  /** When contact with the server was lost. @type {Date | null} */
  cutAt: null,
  /** The width of the main area, in pixels. */
  width: innerWidth,
  /** Rows and lists that the user has opened or closed. @type {Map<string, boolean>} */
  open: new Map(),
  /** The member of each group of controls that the Tab key reaches. @type {Map<string, string>} */
  cursor: new Map(),
  /** False until the first screen is painted, which does not wait for the rows below it. */
  isComplete: false,
  /** The text that was just copied. */
  copied: "",
};

let draw = () => {};
let isScheduled = false;

/** @param {() => void} action */
export function drawWith(action) {
  draw = action;
  update();
}

/** Not an animation frame: a hidden tab gets none, and must still update its title and icon. */
export function update() {
  if (isScheduled) return;
  isScheduled = true;
  queueMicrotask(() => {
    isScheduled = false;
    draw();
  });
}

/** @param {string} key @param {boolean} byDefault */
export const isOpen = (key, byDefault = false) => ui.open.get(key) ?? byDefault;

/** @param {string} key @param {boolean} open */
export function setOpen(key, open) {
  ui.open.set(key, open);
  update();
}
