// Lists, counts and durations in sentences.

/** A longer list of names is counted instead, where space is short. */
const LIST_LENGTH_MAX = 48;

/** Orders n2 before n10. */
export const compareNames = new Intl.Collator('en', { numeric: true }).compare;

/** @param {string[]} names */
export const list = names => names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;

/**
 * @param {number} count
 * @param {string} noun
 */
export const many = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

/**
 * Lists names, or counts them if the list would be long.
 * @param {string[]} names
 * @param {string} noun
 */
export const few = (names, noun) => names.length > 1 && list(names).length > LIST_LENGTH_MAX ? many(names.length, noun) : list(names);

/** @param {string} text */
export const sentence = text => /[.!?]$/.test(text) ? text : `${text}.`;

/** @param {number} ms */
export function span(ms) {
  if (ms < 9950) return `${(ms / 1000).toFixed(1)}\u00a0s`;
  if (ms < 60_000) return `${Math.round(ms / 1000)}\u00a0s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)}\u00a0min`;
  if (ms < 86_400_000) return `${Math.floor(ms / 3_600_000)} h ${Math.floor(ms / 60_000) % 60} min`;
  return many(Math.floor(ms / 86_400_000), 'day');
}
