// Counts, lists and times as text.

/** @param {number} number @param {string} one @param {string} many */
export const count = (number, one, many = `${one}s`) => `${number} ${number === 1 ? one : many}`;

/**
 * Such as `a, b and 3 more`.
 * @param {string[]} names
 * @param {number} total
 */
export function listed(names, total = names.length) {
  if (total > names.length) return `${names.join(", ")} and ${total - names.length} more`;
  return names.length > 1 ? `${names.slice(0, -1).join(", ")} and ${names.at(-1)}` : names.join("");
}

/**
 * For text that does not start with a name.
 * @param {string} text
 */
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {number} ms */
export function duration(ms) {
  const seconds = ms / 1000;
  if (seconds < 1) return `${Math.round(ms)} ms`;
  if (seconds < 120) return `${Number(seconds.toFixed(1))} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.round(seconds / 3600)} h` : count(Math.round(seconds / 86400), "day");
}

/**
 * In the browser's time zone, which is named.
 * @param {Date} date
 */
export function dateTime(date) {
  // This locale has the format of ISO 8601.
  return date.toLocaleString("sv", { dateStyle: "short", timeStyle: "long" }).replace("−", "-");
}

/**
 * Without the number of a clone instance.
 * @param {string} id
 */
export const baseId = (id) => id.split(":")[0];
