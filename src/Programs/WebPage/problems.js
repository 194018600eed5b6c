// The cards of the problems, and the list of notes.
import { command } from './command.js';
import { $, button, h, patch, rich, verbatim } from './dom.js';
import { findService, findSubject } from './grouping.js';
import { redraw, reveal } from './pacing.js';
import { closeScenario } from './scenarios.js';
import { leavePast } from './timeline.js';
import { select } from './views.js';
import { many } from './words.js';

/** @typedef {import('./picture.js').Problem} Problem */

/** Further problems are folded, so that the what-if panel stays in view. */
const PROBLEMS_SHOWN = 2;

let showsAll = false;

/** @param {Problem[]} all */
export function drawProblems(all) {
  const problems = all.filter(problem => problem.level !== 'note');
  const notes = all.filter(problem => problem.level === 'note');
  const folded = problems.length - PROBLEMS_SHOWN;
  const toggle = () => { showsAll = !showsAll; redraw(); };
  const label = showsAll ? 'Show fewer problems' : `Show ${many(folded, 'more problem')}`;
  $('problems').className = showsAll && folded > 0 ? 'all' : '';
  patch($('problems'), problems.slice(0, showsAll ? problems.length : PROBLEMS_SHOWN).map(drawCard));
  patch($('fold'), folded > 0 && button('fold', { class: 'act', 'aria-expanded': `${showsAll}`, onclick: toggle }, label));
  patch($('notes'), notes.length > 0
    && [h('h2', {}, 'Notes'), h('ul', {}, notes.map(note => h('li', { class: note.level, 'data-key': note.id }, drawProblem(note))))]);
}

/**
 * Draws the text of a problem, and what to do about it.
 * @param {Problem} problem
 */
export function drawProblem(problem) {
  /** @param {{ command: string, on: string }} step */
  const drawCommand = step => step.command ? h('div', {}, command(step.on ? `${step.command}     # on ${step.on}` : step.command)) : null;
  const [, lead, details] = problem.text.match(/^(.*?[.:](?=\s)|.*)(.*)$/s) ?? [];
  return [
    h('div', { class: 'text' }, h('b', {}, verbatim(lead)), verbatim(details)), rich(problem.next), drawCommand(problem),
    (problem.remedies ?? []).map((remedy, index) =>
      h('div', {}, rich(`${index || problem.next ? 'Or: ' : ''}${remedy.text}.`), drawCommand(remedy))),
  ];
}

/** @param {Problem} problem */
function drawCard(problem) {
  const name = findSubject(problem);
  const link = name !== undefined && findService(name)
    && button(`show ${problem.id}`, { class: 'act', onclick: () => show(name) }, `Show ${name}`);
  return h('li', { class: problem.level, 'data-key': problem.id }, drawProblem(problem), link && h('div', { class: 'acts' }, link));
}

/** @param {string} name */
function show(name) {
  leavePast();
  closeScenario();
  select({ kind: 'service', name });
  reveal($('side'));
}
