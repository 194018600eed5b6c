// The settings, the recent events and the actions of a resource or a node. The server decides which actions are offered.
import { $, act, announce, breakable, button, capitalize, clock, h, rich, verbatim } from './dom.js';
import { describeEvent } from './event.js';
import { redraw, reveal } from './pacing.js';
import { cluster, via } from './picture.js';
import { may, send } from './session.js';

/**
 * @typedef {object} Offer
 * @property {string} query
 * @property {string} label
 * @property {string} title
 * @property {string} role
 * @property {string} command Empty if the action is simulated first.
 * @property {string} effect
 */

/**
 * @typedef {object} Details
 * @property {[string, string][]} settings
 * @property {import('./event.js').HistoryEvent[]} events
 * @property {Offer[]} offers
 */

/** @typedef {(query: string, title: string, effect: string) => void} Suppose Shows the what-if result of an action. */

/** Settings and failures can change without a new picture of the cluster. */
const READ_AGAIN_MS = 5000;
const ANSWER_WAIT_MS = 10_000;

/** @type {Suppose} */
let suppose;

/** @type {{ path: string, details?: Details, problem?: string, staleAt: number, isReading: boolean } | null} */
let shown = null;

/** @type {{ title: string, offer?: Offer, text?: string, isBad?: boolean } | null} An action that awaits confirmation, or its result. */
let notice = null;

/** @param {Suppose} given */
export function connectDetails(given) {
  suppose = given;
}

/** Has the details read again when they are next drawn. */
export function expireDetails() {
  if (shown) shown.staleAt = 0;
}

/** Closes the notice, and returns whether there was one. */
export function closeNotice() {
  const wasOpen = notice !== null;
  notice = null;
  return wasOpen;
}

export const hasNotice = () => notice !== null;

/**
 * Asks for confirmation of an action.
 * @param {Offer} offer
 */
export function choose(offer) {
  notice = offer.command ? { title: offer.title, offer } : null;
  if (offer.command) reveal($('side'));
  else suppose(offer.query, offer.title, offer.effect);
  $('side').focus({ preventScroll: true });
}

/**
 * Carries an action out, and shows its result. Returns the answer, or null if the user has turned to something else meanwhile.
 * @param {string} query
 * @param {string} title
 */
export async function run(query, title) {
  const waiting = notice = { title, text: 'Waiting for the cluster …' };
  reveal($('side'));
  const answer = await send(`do?${query}${via('&')}`, { method: 'POST' });
  const text = answer.status ? answer.text : 'The node did not respond. The history shows whether the action was carried out.';
  const isAwaited = notice === waiting;
  notice = { title, text, isBad: !answer.ok };
  announce(text);
  expireDetails();
  redraw();
  return isAwaited ? answer : null;
}

export function drawNotice() {
  if (!notice) return null;
  const { title, offer, text, isBad } = notice;
  const close = () => { closeNotice(); redraw(); };
  return h('section', { class: `notice${isBad ? ' bad' : ''}` }, h('h2', {}, offer ? `Confirm in ${cluster.cluster}` : isBad ? 'Failed' : 'Action'),
    offer
      ? [h('h3', {}, title), h('p', {}, offer.effect), h('p', {}, h('code', {}, offer.command)),
        button('do it', { class: 'act do', onclick: () => run(offer.query, title) }, offer.label)]
      : h('p', {}, (isBad ? verbatim : rich)(text ?? '')),
    h('div', { class: 'acts' }, act(offer ? 'Cancel' : 'Close', close)));
}

/**
 * Draws what is known, and reads the details if they are missing or stale.
 * @param {string} path Such as `resource?name=web`.
 * @param {string} subject The name for the headings.
 * @param {unknown} [explanation] Follows the actions, so that they keep their place when it changes.
 */
export function drawDetails(path, subject, explanation) {
  if (shown?.path !== path || !shown.isReading && performance.now() >= shown.staleAt) read(path);
  if (!shown?.details) return [h('p', { class: 'dim' }, shown?.problem ?? 'Loading …'), explanation];
  const { settings, events } = shown.details;
  const offers = shown.details.offers.filter(offer => may(offer.role));
  return [
    offers.length > 0 && [h('h2', {}, `Actions for ${subject}`),
      h('div', { class: 'acts' }, offers.map(offer => button(offer.query, { class: 'act', onclick: () => choose(offer) }, offer.label)))],
    explanation,
    settings.length > 0 && [h('h2', {}, `Settings of ${subject}`), h('table', { class: 'settings' },
      settings.map(([key, value]) => h('tr', {}, h('th', { scope: 'row' }, breakable(key)), h('td', {}, h('code', {}, value)))))],
    events.length > 0 && [h('h2', {}, `Recent events of ${subject}`), h('ul', { class: 'recent' }, events.toReversed().map(event =>
      h('li', { class: event.failure && 'bad', 'data-key': event.position },
        h('span', { class: 'dim' }, `${clock(event.at)} `), describeEvent(event),
        event.failure && event.reason && h('span', { class: 'dim' }, verbatim(` · ${event.reason}`)))))],
  ];
}

/**
 * Returns the button that drains or enables a server of a balancer, or null if the user may do neither.
 * @param {string} balancer
 * @param {{ name: string, mode: string }} server
 */
export function drawServerAction(balancer, { name, mode }) {
  if (!may('operate') || mode === 'fallback') return null;
  const verb = mode === 'enabled' ? 'drain' : 'enable';
  const offer = {
    query: `${verb}=${encodeURIComponent(`${balancer}/${name}`)}`,
    label: capitalize(verb),
    title: `${capitalize(verb)} ${name} in ${balancer}`,
    role: 'operate',
    command: `mbr balancer ${verb} ${balancer} ${name}`,
    effect: verb === 'drain' ? 'The server keeps its connections and persistent clients, and gets no new ones.' : 'The server gets new connections again.',
  };
  return button(`server ${balancer}/${name}`, { class: 'act', 'aria-label': offer.title, onclick: () => choose(offer) }, offer.label);
}

/** @param {string} path */
async function read(path) {
  const details = shown?.path === path ? shown.details : undefined;
  const reading = { path, details, staleAt: performance.now() + READ_AGAIN_MS, isReading: true };
  shown = reading;
  const answer = await send(path + via('&'), { signal: AbortSignal.timeout(ANSWER_WAIT_MS) });
  if (shown !== reading) return;
  shown = { ...shown, details: answer.ok ? JSON.parse(answer.text) : undefined, problem: answer.text, isReading: false };
  redraw();
}
