// Draws the state at an event exactly as the daemon has reported it.
import { $, breakable, button, clock, h, patch, verbatim } from './dom.js';
import { describeEvent } from './event.js';
import { icon } from './icons.js';
import { redraw } from './pacing.js';
import { cluster } from './picture.js';
import { SERVICES_IN_TRAY, drawRows } from './rows.js';
import { findStep, leavePast } from './timeline.js';
import { compareNames, few, many } from './words.js';

/** @typedef {import('./timeline.js').Past} Past */
/** @typedef {import('./timeline.js').PastState} PastState */
/** @typedef {import('./timeline.js').PastResource} PastResource */

/** @type {Record<string, [import('./icons.js').Shape, string] | undefined>} The symbol and the CSS class of a resource that was not down. */
const LOOKS = {
  running: ['good', ''], starting: ['changing', 'changing'], stopping: ['changing', 'changing'], stopped: ['idle', 'idle'],
  backup: ['idle', 'idle'], failed: ['bad', 'bad'], blocked: ['warning', 'warning'],
};

/** Whether long lists are unfolded. This lasts from one event to the next. */
let showsAll = false;

/** @param {Past} past */
export function drawPastDiagram({ event, state }) {
  const known = state?.is_known ? state : null;
  const current = cluster.nodes.map(node => node.name);
  const names = known ? [...known.members, ...known.absent] : current;
  const inPlace = [...new Set([...current.filter(name => names.includes(name)), ...names])];
  const unplaced = known?.resources.filter(resource => !names.includes(resource.owner)) ?? [];
  $('picture').className = 'panel past';
  patch($('picture'),
    h('div', { class: 'bar' }, h('strong', {}, `State at ${clock(event.at)}`),
      button('back to now', { class: 'act', onclick: leavePast }, 'Back to live view')),
    drawRows(inPlace, (name, room) => drawNode(name, known, room)),
    h('div', { class: 'nowhere' }, unplaced.length > 0 && [h('span', {}, 'On no node:'), drawResources('tray', unplaced, SERVICES_IN_TRAY)]));
}

/** @param {Past} past */
export function drawPastEvent(past) {
  const { event } = past;
  const [shape, summary] = summarize(past);
  /**
   * @param {string} label
   * @param {(() => void) | null} go
   */
  const drawStep = (label, go) => button(label, { class: 'act', 'aria-disabled': !go && 'true', onclick: go }, label);
  return h('section', {}, h('h2', {}, new Date(event.at).toLocaleString([], { hourCycle: 'h23' })),
    h('div', { class: 'acts' }, drawStep('Earlier', findStep(-1)), drawStep('Later', findStep(1))),
    h('h3', {}, describeEvent(event)), event.reason ? h('p', { class: 'dim' }, verbatim(event.reason)) : null,
    h('p', { class: 'status' }, icon(shape), h('b', {}, verbatim(summary))));
}

/**
 * @param {Past} past
 * @returns {[import('./icons.js').Shape, string]}
 */
function summarize({ state, problem }) {
  if (!state) return ['unknown', `The state at this event could not be read. ${problem}`];
  if (!state.is_known) return ['unknown', 'The state at this event is unknown: the history has no record of it.'];
  if (!state.is_quorate) return ['unknown', `${cluster.asked} had no quorum, so the state of the resources is unknown.`];
  const { resources } = state;
  const down = resources.filter(resource => resource.is_down).map(resource => resource.name);
  if (down.length) return ['bad', `${few(down, 'resource')} ${down.length > 1 ? 'were' : 'was'} down.`];
  const unknown = resources.filter(resource => resource.state === 'unknown').map(resource => resource.name);
  if (unknown.length) return ['unknown', `The state of ${few(unknown, 'resource')} was unknown.`];
  const running = resources.filter(resource => resource.state === 'running').length;
  if (running < resources.length) return ['idle', `Running: ${running} of ${many(resources.length, 'resource')}.`];
  return running ? ['good', 'All resources were running.'] : ['idle', 'No resources were configured.'];
}

/**
 * @param {string} name
 * @param {PastState | null} state
 * @param {number} room
 */
function drawNode(name, state, room) {
  /** @type {[import('./icons.js').Shape, string, string]} */
  const [shape, look, remark] = !state ? ['unknown', 'unknown', 'state unknown']
    : !state.members.includes(name) ? ['warning', 'missing', 'was missing']
    : state.is_quorate ? ['good', '', ''] : ['bad', 'silent', 'no quorum'];
  const remarks = [remark, state?.standby.includes(name) && 'standby'].filter(Boolean).join(', ');
  return h('div', { class: `node ${look}`, 'data-key': name },
    h('div', { class: 'name' }, icon(shape), h('b', {}, breakable(name)), remarks && h('span', { class: 'how' }, remarks)),
    drawResources(name, state?.resources.filter(resource => resource.owner === name) ?? [], room));
}

/**
 * Those that were down come first, and then the others that were not running.
 * @param {string} place
 * @param {PastResource[]} resources
 * @param {number} room
 */
function drawResources(place, resources, room) {
  /** @param {PastResource} resource */
  const rank = resource => resource.is_down ? 0 : resource.state === 'running' ? 2 : 1;
  const isLong = resources.length > room;
  const shown = resources.toSorted((one, other) => rank(one) - rank(other) || compareNames(one.name, other.name))
    .slice(0, isLong && !showsAll ? room - 1 : undefined);
  const toggle = () => { showsAll = !showsAll; redraw(); };
  return h('ul', {}, shown.map(drawResource),
    isLong && h('li', {}, button(`all of ${place}`, { class: 'more', 'aria-expanded': `${showsAll}`, onclick: toggle },
      showsAll ? 'show fewer' : `and ${resources.length - shown.length} more`)));
}

/** @param {PastResource} resource */
function drawResource({ name, state, is_down: isDown }) {
  const [shape, look] = LOOKS[isDown ? 'failed' : state] ?? ['unknown', 'idle'];
  const note = isDown ? `down (${state})` : state !== 'running' && state;
  return h('li', { class: `service ${look}`, 'data-key': name },
    h('span', { class: 'label' }, icon(shape), h('span', {}, breakable(name))), note && h('small', {}, note));
}
