// The versions of the configuration that the node stores.
import { button, capitalize, clock, h } from './dom.js';

/** @typedef {{ installed: number, versions: { version: number, author: string, at: number, change: string }[] }} Versions */

/**
 * @param {Versions} stored
 * @param {(version: number) => unknown} showChanges
 * @param {((version: number) => unknown) | null} rollBack Null while a rollback would replace a changed draft.
 */
export function drawVersions({ installed, versions }, showChanges, rollBack) {
  if (!versions.length) return h('p', {}, 'No change has been applied yet.');
  /**
   * @param {number} version
   * @param {string} origin
   */
  const drawRow = (version, origin, change = '') => h('li', {},
    h('div', {}, h('b', {}, `Version ${version}`), version === installed && ' (installed)',
      h('div', {}, capitalize(change)), h('div', { class: 'dim' }, origin)),
    version > 0 && button(`changes ${version}`, { class: 'act', 'aria-label': `Changes of version ${version}`, onclick: () => showChanges(version) }, 'Changes'),
    rollBack && version !== installed
      ? button(`rollback ${version}`, { class: 'act', 'aria-label': `Roll back to version ${version}`, onclick: () => rollBack(version) }, 'Roll back')
      : null);
  return [
    h('p', { class: 'dim' }, rollBack
      ? 'A rollback makes an earlier file the draft, which you then apply as a new version. Secret files keep their present content.'
      : 'To roll back, first apply or discard the draft.'),
    h('p', { class: 'dim' }, 'Changes of secret files are not listed here.'),
    h('ul', { class: 'resources' }, versions.map(({ version, author, at, change }) => drawRow(version, `${author}, ${clock(at)}`, change)),
      versions.at(-1)?.version === 1 && drawRow(0, 'the file before the first change')),
  ];
}
