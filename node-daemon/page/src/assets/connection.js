// Follows the server's events, and notices when they stop.

import { ui, update } from "./store.js";

/** The server sends an event every 2 s. */
const SILENCE_MS = 6000;
const RETRY_MS = 2000;

/** The number of the server's present state, and the last one that was acted on. */
let announced = 0;
let handled = 0;

/**
 * Has all answers fetched again if the server has a later state than this one.
 * @param {number} shown
 */
export function catchUp(shown) {
  if (announced <= shown || announced === handled) return;
  handled = announced;
  ui.version++;
  update();
}

export function connect() {
  const events = new EventSource("/api/events");
  let watchdog = setTimeout(lose, SILENCE_MS);
  function lose() {
    clearTimeout(watchdog);
    events.close();
    ui.cutAt ??= new Date();
    update();
    // A browser does not retry after an error status, nor notice a dead network.
    setTimeout(connect, RETRY_MS);
  }
  function alive() {
    clearTimeout(watchdog);
    watchdog = setTimeout(lose, SILENCE_MS);
    if (!ui.cutAt) return;
    // It may be another server process, whose numbers start again.
    [ui.cutAt, handled] = [null, 0];
    ui.version++;
    update();
  }
  events.addEventListener("error", lose);
  events.addEventListener("alive", alive);
  events.addEventListener("state", (event) => {
    announced = Number(event.lastEventId);
    alive();
    update();
  });
}
