// The configuration view. The browser keeps a draft of the file, which the node edits, tries and applies as the commands do.
import { $, act, announce, button, capitalize, fill, h, rich } from './dom.js';
import { drawFile } from './file.js';
import { drawForecast, drawLines } from './forecast.js';
import { drawForm } from './form.js';
import { coalesce } from './pacing.js';
import { cluster } from './picture.js';
import { drawResourceList } from './resources.js';
import { send, session, watchWork } from './session.js';
import { drawVersions } from './versions.js';
import { showView } from './views.js';

/** @typedef {import('./form.js').Edit} Edit */
/** @typedef {import('./form.js').Resource} Resource */
/** @typedef {{ file: string, base: number, text: string, resources: Resource[] | null, forms: import('./form.js').Form[] }} Draft */

const CONFLICT = 412;

/** @type {Draft | null} */
let draft = null;
let installedText = '';

/** @type {{ edit: Edit, seen: string }[] | null} The changes that led to the draft, or null once the file itself was edited. */
let edits = [];

/** @type {'none' | 'shown' | 'applying'} Whether the forecast on the screen is that of the draft. */
let forecastState = 'none';

/** Counts the changes of the right panel, so that a late forecast cannot replace newer content. */
let turn = 0;

/** The answer from which the forecast on the screen was drawn. */
let shownForecast = '';

/** @type {{ name: string | null, typed: Map<string, string> } | null} The form that is neither saved nor cancelled. A new resource has no name. */
let form = null;

/** An edit is based on the result of the previous one, so only one can be under way. */
let isEditing = false;

let isHidden = false;

const isChanged = () => draft !== null && draft.text !== installedText;
const hasWork = () => isChanged() || Boolean(form?.typed.size);

watchWork(hasWork);
addEventListener('beforeunload', event => { if (session && hasWork()) event.preventDefault(); });

/** Reads the installed file, unless the user is working on a draft. */
export async function openEditor() {
  if (!isChanged() && !form) await load();
}

/** Removes the draft, which may hold passwords, from the document while the tab has no session. */
export function hideEditor() {
  [isHidden, forecastState] = [true, 'none'];
  fill($('draft'));
  showResult();
}

/** Shows the draft again after a new login. */
export async function restoreEditor() {
  if (!isHidden) return;
  isHidden = false;
  if (!draft) return;
  if (await change()) openFile();
  else drawResources();
  showResult(h('p', {}, 'The draft was kept. Try it to see what it would do.'));
}

/** Computes the forecast again, because the cluster has changed. */
export const refreshForecast = coalesce(async () => {
  if (forecastState === 'shown') await tryDraft();
});

/** @param {...unknown} content */
function showResult(...content) {
  turn++;
  shownForecast = '';
  fill($('review'), h('h2', {}, 'Check and apply'), content);
}

/** On a phone, the result is below the draft. */
function revealResult() {
  $('review').scrollIntoView();
  $('review').focus({ preventScroll: true });
}

/**
 * @param {string} verb
 * @param {Edit} [edit]
 */
const post = (verb, edit) => send(`config/${verb}`, { method: 'POST', body: JSON.stringify({ text: draft?.text, base: draft?.base, edit }) });

/** Replaces the draft by the installed file, and returns whether that could be read. */
async function load() {
  if (!draft) showResult(h('p', { class: 'dim' }, 'Loading …'));
  const answer = await send('config/open', { method: 'POST' });
  if (!answer.ok) {
    showProblem(answer);
    return false;
  }
  const opened = /** @type {Draft} */ (JSON.parse(answer.text));
  [draft, installedText, edits, forecastState] = [opened, opened.text, [], 'none'];
  drawResources();
  showResult(h('p', {}, 'Add, change or remove resources, or edit the file. Nothing happens in the cluster until you apply the draft.'));
  return true;
}

/** @param {...unknown} content */
function drawDraft(...content) {
  $('draft').hidden = false;
  fill($('draft'), h('h2', {}, `Draft of ${draft?.file}, from version ${draft?.base}`), content);
}

/** Draws the unfinished form if there is one, and otherwise the list. */
function drawResources() {
  if (!draft) return;
  const { forms, resources } = draft;
  const edited = resources?.find(resource => resource.name === form?.name) ?? null;
  if (form && resources && (edited || form.name === null)) return drawDraft(drawForm(form.typed, forms, resources, edited, save, closeForm));
  if (resources) form = null;
  drawDraft(
    h('div', { class: 'acts' }, isChanged() && button('try draft', { class: 'act main', onclick: tryAndShow }, 'Try the draft'),
      resources && act('Add a resource', () => openForm(null)), act('Edit the file', () => openFile()), act('Versions', openVersions),
      isChanged() && act('Discard the draft', load)),
    drawResourceList(resources, openForm, remove));
}

function closeForm() {
  form = null;
  drawResources();
}

/** @param {Resource | null} resource */
function openForm(resource) {
  form = { name: resource?.name ?? null, typed: new Map() };
  drawResources();
  /** @type {HTMLElement | null} */ ($('draft').querySelector('input, select'))?.focus();
}

/** @param {number} [line] The line to select. */
function openFile(line) {
  const lineEnd = installedText.includes('\r\n') ? '\r\n' : '\n';
  const file = drawFile(draft?.text ?? '', text => {
    if (draft) draft.text = text.replaceAll('\n', lineEnd);
    [edits, forecastState] = [null, 'none'];
    showResult(h('p', {}, 'Try the draft to see what it would do.'));
  });
  drawDraft(file.element, h('div', { class: 'acts' }, button('try', { class: 'act main', onclick: tryAndShow }, 'Try'), act('Back to the resources', leaveFile)));
  file.focus(line);
}

async function openVersions() {
  const answer = await send('config/versions', { method: 'POST' });
  if (!answer.ok) return showFailure(answer.text);
  drawDraft(h('h3', {}, 'Versions'), h('div', { class: 'acts' }, act('Back to the resources', drawResources)),
    drawVersions(JSON.parse(answer.text), showChanges, isChanged() ? null : rollBack));
}

/**
 * @param {number} version
 * @returns {Promise<{ text: string, lines: import('./forecast.js').Line[] | null } | null>} Null after a failure, which is then shown.
 */
async function readVersion(version) {
  const answer = await send(`config/version?number=${version}`, { method: 'POST' });
  if (answer.ok) return JSON.parse(answer.text);
  showFailure(answer.text);
  return null;
}

/** @param {number} version */
async function showChanges(version) {
  const file = await readVersion(version);
  if (!file) return;
  forecastState = 'none';
  showResult(h('h3', {}, `Changes of version ${version}`), file.lines ? drawLines(file.lines) : h('p', {}, 'This node does not have the version before it.'));
  revealResult();
}

/** @param {number} version */
async function rollBack(version) {
  const file = await readVersion(version);
  if (!file || !await load() || !draft) return;
  [draft.text, edits] = [file.text, null];
  await leaveFile();
  await tryAndShow();
}

/** @param {string} text */
function showFailure(text) {
  forecastState = 'none';
  showResult(h('p', { class: 'error', role: 'alert' }, rich(capitalize(text))));
  revealResult();
}

async function leaveFile() {
  const problem = await change();
  if (problem) showFailure(problem);
  else drawResources();
}

/** @param {Resource} resource */
async function remove({ name, type }) {
  const problem = await save({ verb: 'remove', name, type, settings: [], unset: [] });
  if (problem) showFailure(problem);
}

/**
 * Has the node change the text of the draft and list its resources. Returns the reason if it cannot.
 * @param {Edit} [edit]
 */
async function change(edit) {
  if (isEditing) return 'The previous change is not finished yet.';
  const seen = edit ? describeReplaced(edit) : '';
  isEditing = true;
  const answer = await post('edit', edit);
  isEditing = false;
  if (!answer.ok || !draft) return capitalize(answer.text);
  draft = { ...draft, ...JSON.parse(answer.text) };
  if (edit) edits?.push({ edit, seen });
  return null;
}

/**
 * Returns the values in the draft that an edit would overwrite.
 * @param {Edit} edit
 */
function describeReplaced({ verb, name, settings, unset }) {
  const keys = [...settings.map(setting => setting.split('=')[0]), ...unset];
  const written = draft?.resources?.find(resource => resource.name === name)?.settings ?? [];
  return JSON.stringify(written.filter(([key]) => verb === 'remove' || keys.includes(key)));
}

/** @param {Edit} edit */
async function save(edit) {
  const problem = await change(edit);
  if (problem) return problem;
  closeForm();
  await tryAndShow();
  return null;
}

async function tryAndShow() {
  forecastState = 'none';
  showResult(h('p', { class: 'dim' }, 'Simulating …'));
  await tryDraft();
  revealResult();
}

async function tryDraft() {
  const ownTurn = ++turn;
  const answer = await post('try');
  if (turn !== ownTurn || answer.text === shownForecast) return;
  forecastState = 'shown';
  if (!answer.ok) return showProblem(answer);
  const forecast = /** @type {import('./forecast.js').Forecast} */ (JSON.parse(answer.text));
  const canApply = !forecast.errors.length && !forecast.unchanged;
  showResult(drawForecast(forecast, openFile),
    canApply && button('apply', { class: 'act do', onclick: apply }, `Apply as version ${forecast.version} on all nodes of ${cluster.cluster}`));
  shownForecast = answer.text;
}

async function apply() {
  forecastState = 'applying';
  $('draft').inert = true;
  showResult(h('p', {}, 'Applying …'));
  const answer = await post('apply');
  $('draft').inert = false;
  forecastState = 'none';
  await showOutcome(answer);
  revealResult();
}

/** @param {import('./session.js').Answer} answer */
async function showOutcome(answer) {
  if (!answer.status) answer.text = 'The node did not respond. Either all nodes get the change, or none. `mbr config versions` shows which.';
  if (!answer.ok) return showProblem(answer);
  const { result, pending } = JSON.parse(answer.text);
  installedText = draft?.text ?? '';
  await load();
  showResult(h('p', { class: pending ? 'error' : 'done' }, rich(capitalize(result))), h('div', { class: 'acts' }, act('Show the cluster', () => showView('cluster'))));
  announce(result);
}

/** @param {import('./session.js').Answer} answer */
function showProblem({ status, text }) {
  const remedies = status === CONFLICT
    ? [edits?.length ? act('Repeat my changes on the new version', repeatEdits) : null, act('Discard the draft and start again', load)]
    : act('Try again', draft ? tryAndShow : load);
  showResult(h('p', { class: 'error', role: 'alert' }, rich(capitalize(text))), h('div', { class: 'acts' }, remedies));
}

async function repeatEdits() {
  const repeated = edits ?? [];
  const problems = [];
  if (!await load()) return;
  for (const { edit, seen } of repeated) {
    const problem = describeReplaced(edit) === seen ? await change(edit) : 'Someone else has changed the same setting.';
    if (problem) problems.push(h('p', { class: 'error' }, rich(`The change of ${edit.name} was left out. ${problem}`)));
  }
  drawResources();
  if (!problems.length) return tryAndShow();
  showResult(problems, h('div', { class: 'acts' }, act('Try the other changes', tryAndShow)));
  revealResult();
}
