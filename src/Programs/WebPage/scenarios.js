// What-if questions, which the daemon answers by the cluster's own rules, and the button that carries out a simulated action.
import { command } from './command.js';
import { closeNotice, run } from './details.js';
import { $, announce, breakable, button, h, verbatim } from './dom.js';
import { icon } from './icons.js';
import { coalesce, redraw, reveal } from './pacing.js';
import { cluster, nameOf, via } from './picture.js';
import { may, send } from './session.js';
import { leavePast } from './timeline.js';
import { few, sentence, span } from './words.js';

/**
 * @typedef {object} Change
 * @property {string} name
 * @property {number} from
 * @property {number} to
 * @property {string} reason
 * @property {number} silent_ms
 * @property {number} silent_max_ms
 * @property {boolean} needs_operator
 */

/**
 * @typedef {object} Simulation
 * @property {string} command Empty if the scenario is no action.
 * @property {string} era
 * @property {string} place
 * @property {string} effect Equal for two simulations of an action that predict the same changes.
 * @property {boolean} quorate
 * @property {string} quorum
 * @property {string} next
 * @property {string[]} notes
 * @property {number[]} members
 * @property {Change[]} changes
 */

/**
 * @typedef {object} Scenario
 * @property {string} question
 * @property {string} title
 * @property {string} remark What the action does, where the predicted moves do not show it.
 * @property {string} result
 * @property {Simulation} [then]
 * @property {string} [alert] Why the user must look at the result again.
 * @property {ReturnType<typeof setTimeout>} [readingTimer] Runs while a changed result is too new to be confirmed.
 */

/** @typedef {{ question: string, name: string, title: string, result: string, shape: 'here' | 'bad' | 'unknown' }} Outcome */

const CONFLICT = 409;
const CHANGES_SHOWN = 20;
const ANSWER_WAIT_MS = 30_000;

/** A click that follows a change of the effect so closely was meant for the previous effect. */
const READING_TIME_MS = 1500;

/** @type {Scenario | null} The question on the screen. */
export let scenario = null;

/** @type {Outcome[] | null} What the loss of each node would do or, without quorum, its return. Null until it is simulated. */
let outcomes = null;
let outcomesAreQuorate = false;

const refreshScenario = coalesce(simulateScenario);
const refreshOutcomes = coalesce(simulateOutcomes);

/** Repeats the simulations, because the cluster has changed. The previous results stay on the screen meanwhile. */
export function refreshWhatIf() {
  if (outcomesAreQuorate !== cluster.quorum.quorate) [outcomes, outcomesAreQuorate] = [null, cluster.quorum.quorate];
  refreshScenario();
  refreshOutcomes();
}

/**
 * @param {string} question
 * @param {string} title
 */
export function suppose(question, title, remark = '') {
  closeNotice();
  scenario = { question, title, remark, result: 'simulating …' };
  leavePast();
  reveal($('side'));
  refreshScenario();
}

export function closeScenario() {
  scenario = null;
}

export function leaveScenario() {
  closeScenario();
  redraw();
}

/** @param {Scenario} shown */
export function drawScenario(shown) {
  const { title, result, remark, alert, then } = shown;
  return h('section', {}, h('h2', {}, 'What if'), h('h3', {}, title),
    alert && h('p', { class: 'alert' }, icon('warning'), verbatim(alert)),
    h('p', {}, verbatim(result)), remark ? h('p', {}, remark) : null,
    then && [
      then.notes.map(note => h('p', {}, verbatim(note))),
      then.changes.length > 0 && h('div', { class: 'bounded' }, h('table', {}, then.changes.slice(0, CHANGES_SHOWN).map(drawChange))),
      then.changes.length > CHANGES_SHOWN && h('p', { class: 'dim' }, `And ${then.changes.length - CHANGES_SHOWN} more.`),
      then.command && [command(then.command), may('operate') && cluster.quorum.quorate && drawApply(shown, then)],
      // This sentence changes with other services, so it comes after the button, which then keeps its place.
      h('p', { class: 'afterwards' }, `Afterwards: ${sentence(then.quorum)} ${then.next}`),
      !then.command && h('p', { class: 'dim' }, 'This is only a simulation. The cluster has not been changed.'),
    ],
    h('div', { class: 'acts' }, button('close scenario', { class: 'act', onclick: leaveScenario }, 'Close')));
}

/** Nodes with the same result share a row, and bad results come first. */
export function drawOutcomes() {
  const sorted = (outcomes ?? []).toSorted((one, other) => Number(other.shape === 'bad') - Number(one.shape === 'bad'));
  /** @param {Outcome} outcome */
  const drawQuestion = ({ question, name, title }) =>
    button(question, { class: 'act', title: `What if ${title}?`, onclick: () => suppose(question, title) }, name);
  /** @param {Outcome[]} alike */
  const drawRow = alike => h('div', { class: `outcome${alike[0].shape === 'bad' ? ' bad' : ''}` }, icon(alike[0].shape),
    h('div', {}, alike.map(drawQuestion), verbatim(alike[0].result)));
  return h('section', {}, h('h2', {}, cluster.quorum.quorate ? 'What if a node loses power?' : 'What if a missing node rejoins?'),
    !outcomes ? h('p', { class: 'dim' }, 'Simulating …')
      : !outcomes.length ? h('p', {}, 'No node is missing. The problem above explains why there is no quorum.')
      : [...new Set(sorted.map(each => each.result))].map(result => drawRow(sorted.filter(each => each.result === result))));
}

/** @param {Change} change */
function drawChange({ name, from, to, reason }) {
  /** @param {number} node */
  const where = node => node ? nameOf(node) : 'not running';
  return h('tr', {}, h('td', {}, h('b', {}, breakable(name))),
    h('td', {}, `${where(from)} → ${where(to)}`, reason && h('div', { class: 'dim' }, verbatim(reason))));
}

/**
 * @param {Scenario} shown
 * @param {Simulation} then The result that is drawn with the button, which a click confirms even if a newer one has arrived.
 */
function drawApply(shown, then) {
  const isReady = !shown.readingTimer;
  return button('do it', { class: 'act do', 'aria-disabled': !isReady && 'true', onclick: isReady && (() => apply(shown, then)) },
    `Apply in ${cluster.cluster}: ${shown.title}`);
}

/**
 * The server simulates the action again, and refuses it if the effect differs. The question then returns with the new effect.
 * @param {Scenario} shown
 * @param {Simulation} then
 */
async function apply({ question, title, remark }, { era, place }) {
  closeScenario();
  const answer = await run(`${question}&era=${era}&place=${place}`, title);
  if (answer?.status !== CONFLICT) return;
  suppose(question, title, remark);
  if (scenario) scenario.alert = answer.text;
}

/**
 * @param {string} question
 * @returns {Promise<{ then?: Simulation, problem: string }>}
 */
async function ask(question) {
  const answer = await send(`whatif?${question}${via('&')}`, { signal: AbortSignal.timeout(ANSWER_WAIT_MS) });
  return answer.ok ? { then: JSON.parse(answer.text), problem: '' } : { problem: answer.text };
}

async function simulateScenario() {
  const asked = scenario;
  if (!asked) return;
  const { then, problem } = await ask(asked.question);
  if (scenario !== asked) return;
  const before = asked.result;
  if (then && asked.then && then.effect !== asked.then.effect) {
    asked.alert = 'The cluster has changed, and so has the effect of this action. Check it before you apply it.';
    clearTimeout(asked.readingTimer);
    asked.readingTimer = setTimeout(() => { asked.readingTimer = undefined; redraw(); }, READING_TIME_MS);
  }
  asked.then = then ?? asked.then;
  asked.result = then ? describeResult(then) : asked.then ? `This result could not be updated: ${problem}` : problem;
  if (asked.result !== before) announce(`${asked.alert ?? ''} What if ${asked.title}: ${asked.result}`);
  redraw();
}

async function simulateOutcomes() {
  const { quorate } = cluster.quorum;
  const questions = cluster.nodes.filter(node => (node.state === 'member') === quorate).map(({ id, name }) => quorate
    ? { question: `power=${id}`, name, title: `${name} loses power` }
    : { question: `back=${id}`, name, title: `${name} rejoins` });
  if (!quorate && questions.length > 1)
    questions.push({ question: questions.map(each => each.question).join('&'), name: 'all', title: 'all missing nodes rejoin' });
  /** @type {Outcome[]} */
  const found = [];
  for (const each of questions) {
    const { then, problem } = await ask(each.question);
    if (cluster.quorum.quorate !== quorate) return;
    const isBad = then && (!then.quorate || then.changes.some(change => change.needs_operator || !change.to));
    found.push(then
      ? { ...each, result: describeResult(then), shape: isBad ? 'bad' : 'here' }
      : { ...each, result: `The simulation failed: ${problem}`, shape: 'unknown' });
  }
  outcomes = found;
  redraw();
}

/** @param {Simulation} then */
function describeResult({ quorate, changes }) {
  if (!cluster.quorum.quorate) return quorate ? 'Quorum is regained.' : 'There is still no quorum.';
  if (!quorate) return 'Quorum is lost and all services stop.';
  /**
   * @param {(change: Change) => unknown} test
   * @param {string} predicate
   */
  const describe = (test, predicate) =>
    changes.some(test) && `${few(changes.filter(test).map(change => change.name), 'service')} ${predicate}`;
  const silent = changes.filter(change => change.to && change.silent_ms > 0);
  const clauses = [
    ...silent.length ? [describe(change => silent.includes(change), `would be down for ${describeDowntime(silent)}`)] : [
      describe(({ from, to }) => from && to && from !== to, 'would move to another node'),
      describe(({ from, to }) => from && from === to, 'would restart'),
      describe(({ from, to }) => !from && to, 'would start'),
    ],
    describe(change => !change.to && change.needs_operator, 'would be down until an operator acts'),
    describe(change => !change.to && !change.needs_operator, 'would not run on any node'),
  ].filter(Boolean);
  return clauses.length ? `${clauses.join('; ')}.` : 'No service would move.';
}

/** @param {Change[]} changes */
function describeDowntime(changes) {
  const least = span(Math.min(...changes.map(change => change.silent_ms)));
  const most = span(Math.max(...changes.map(change => Math.max(change.silent_ms, change.silent_max_ms))));
  return most === least ? `at least ${least}` : `${least} to ${most}`;
}
