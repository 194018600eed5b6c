// The list of events with its filters and its slider, and the event that the user has chosen. The daemon reports the state at that event.
import { $, button, clock, h, patch, plain, verbatim } from './dom.js';
import { describeEvent } from './event.js';
import { coalesce, redraw, reveal } from './pacing.js';
import { via } from './picture.js';
import { send } from './session.js';

/** @typedef {import('./event.js').HistoryEvent} HistoryEvent */
/** @typedef {{ name: string, state: string, owner: string, is_down: boolean }} PastResource */

/**
 * @typedef {object} PastState The fields of PagePastState.cs.
 * @property {boolean} is_known
 * @property {boolean} is_quorate
 * @property {string[]} members
 * @property {string[]} absent
 * @property {string[]} standby
 * @property {PastResource[]} resources
 */

/** @typedef {{ event: HistoryEvent, state: PastState | null, problem: string }} Past The state is null if it could not be read. */

const ANSWER_WAIT_MS = 10_000;
const [slider, about, onlyFaults, folds] =
  ['time', 'event-about', 'event-faults', 'event-fold'].map(id => /** @type {HTMLInputElement} */ ($(id)));

/** @type {Past | null} Shown in place of the live state. It follows the chosen event when the daemon has answered. */
export let past = null;

/** @type {HistoryEvent | null} */
let chosen = null;

/** @type {{ events: HistoryEvent[], older: string, isExtended: boolean } | null} The oldest event comes first. Null until it is read. */
let list = null;

/** Counts the changes of the filters and of the node, so that a late answer cannot enter another list. */
let turn = 0;

/** Whether the list may lack new events, because it stands still while the user looks at the past. */
let isBehind = false;

let problem = '';
let wantsReveal = false;

const readLatest = coalesce(() => read(''));
const readOlder = coalesce(async () => { if (list?.older) await read(list.older); });
const readState = coalesce(readChosenState);

for (const filter of [about, onlyFaults, folds]) filter.addEventListener('input', restartTimeline);
slider.addEventListener('input', () => choose(list?.events[Number(slider.value)] ?? null));
// The diagram comes into view only on release, because the slider would otherwise leave the finger.
slider.addEventListener('pointerup', () => { if (chosen) show(chosen); });

/** Reads the latest events again, because the cluster has changed. */
export function refreshTimeline() {
  if (!isFrozen()) return void readLatest();
  isBehind = true;
  drawList();
}

/** Begins the list of another node, because a position is valid only on the node that returned it. */
export function replaceTimeline() {
  list = null;
  restartTimeline();
}

function restartTimeline() {
  turn++;
  if (list) list = { ...list, older: '', isExtended: false };
  isBehind = true;
  choose(null);
}

/** Returns to the live state. */
export function leavePast() {
  if (chosen) choose(null);
}

/**
 * Returns the function that goes to a neighbour of the chosen event, or null if the list has none.
 * @param {-1 | 1} step
 */
export function findStep(step) {
  const next = chosen && list?.events[list.events.indexOf(chosen) + step];
  return next ? () => choose(next) : null;
}

const isFrozen = () => Boolean(chosen || list?.isExtended);

/** @param {HistoryEvent | null} event */
function choose(event) {
  chosen = event;
  $('picture').ariaBusy = `${event !== null}`;
  if (event) readState();
  else {
    [past, wantsReveal] = [null, false];
    if (isBehind) refreshTimeline();
    redraw();
  }
  drawList();
}

/** @param {HistoryEvent} event */
function show(event) {
  wantsReveal = true;
  choose(event);
}

async function readChosenState() {
  const event = chosen;
  if (!event) return;
  const answer = await send(`state?position=${encodeURIComponent(event.position)}${via('&')}`, { signal: AbortSignal.timeout(ANSWER_WAIT_MS) });
  if (chosen !== event) return;
  past = answer.ok ? { event, state: JSON.parse(answer.text), problem: '' } : { event, state: null, problem: answer.text };
  $('picture').ariaBusy = 'false';
  reveal(...wantsReveal ? [$('picture'), $('side')] : []);
  wantsReveal = false;
}

/** @param {string} before Empty for the latest events. */
async function read(before) {
  const [ownTurn, extended] = [turn, list];
  const query = new URLSearchParams({ before, about: about.value.trim(), faults: `${+onlyFaults.checked}`, fold: `${+folds.checked}` });
  if (before && list) list.isExtended = true;
  if (before) $('events').ariaBusy = 'true';
  const answer = await send(`history?${query}${via('&')}`, { signal: AbortSignal.timeout(ANSWER_WAIT_MS) });
  if (before) $('events').ariaBusy = 'false';
  if (turn !== ownTurn) return;
  isBehind = before ? isBehind : isFrozen();
  problem = answer.ok ? '' : `The history could not be read. ${answer.text}`;
  if (answer.ok && (before || !isFrozen())) {
    const { events, older } = /** @type {{ events: HistoryEvent[], older: string }} */ (JSON.parse(answer.text));
    list = { events: before ? [...events, ...extended?.events ?? []] : events, older, isExtended: before !== '' };
  }
  drawList();
}

function drawList() {
  const events = list?.events ?? [];
  const isFiltered = about.value.trim() !== '' || onlyFaults.checked;
  $('no-events').textContent = problem
    || (!list ? 'Loading …' : events.length ? '' : isFiltered ? 'No event matches the filter.' : 'No events have been recorded yet.');
  patch($('newer'), isBehind && isFrozen() && button('newer', { class: 'act', onclick: restartTimeline }, 'Show the latest events'));
  patch($('events'), events.map(drawEvent).reverse(),
    list?.older ? h('li', { class: 'older' }, button('older', { class: 'act', onclick: readOlder }, 'Load older events')) : null);
  // The slider has one step for each event, and a last one for now.
  slider.max = `${events.length}`;
  slider.value = `${chosen ? events.indexOf(chosen) : events.length}`;
  slider.setAttribute('aria-valuetext', chosen ? `${clock(chosen.at)}: ${plain(chosen.text)}` : 'now');
}

/** @param {HistoryEvent} event */
const drawEvent = event => h('li', { class: event.failure && 'bad', 'data-key': event.position, 'aria-current': event === chosen && 'true' },
  button(`event ${event.position}`, {
    class: 'dim', title: new Date(event.at).toLocaleString(), 'aria-label': `show the state at ${clock(event.at)}`, onclick: () => show(event),
  }, clock(event.at)),
  h('span', {}, describeEvent(event),
    event.kind !== 'files' && event.reason && h('span', { class: 'dim' }, verbatim(` · ${event.reason.replace(/\.$/, '')}`))));
