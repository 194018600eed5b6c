// The list of a draft's resources, with a search.
import { breakable, button, fill, h } from './dom.js';
import { many } from './words.js';

/** @typedef {import('./form.js').Resource} Resource */

/** The search outlasts a visit to a form. */
let searched = '';

/**
 * @param {Resource[] | null} resources Null if the draft is not valid YAML.
 * @param {(resource: Resource) => unknown} change
 * @param {(resource: Resource) => unknown} remove
 */
export function drawResourceList(resources, change, remove) {
  if (!resources) return h('p', { class: 'error' }, 'The resources cannot be listed, because the file has a syntax error.');
  if (!resources.length) return h('p', {}, 'The draft has no resources.');
  const all = resources;
  const search = h('input', {
    type: 'search', 'aria-label': 'Search the resources', placeholder: 'Name, type or setting', autocomplete: 'off', spellcheck: 'false',
    value: searched, oninput: drawRows,
  });
  const [count, rows] = [h('span', { class: 'dim', role: 'status' }), h('ul', { class: 'resources' })];

  /** @param {Resource} resource */
  const drawRow = resource => h('li', {},
    h('div', {}, h('b', {}, breakable(resource.name)), ` ${resource.type}`, h('div', { class: 'dim' }, h('code', {}, resource.summary))),
    button(`change ${resource.name}`, { class: 'act', 'aria-label': `Change ${resource.name}`, onclick: () => change(resource) },
      'Change'),
    button(`remove ${resource.name}`, { class: 'act', 'aria-label': `Remove ${resource.name}`, onclick: () => remove(resource) },
      'Remove'));

  function drawRows() {
    searched = search.value;
    const terms = searched.toLowerCase().split(/\s+/).filter(Boolean);
    const found = all.filter(({ name, type, settings }) =>
      terms.every(term => [name, type, ...settings.flat()].some(word => word.toLowerCase().includes(term))));
    count.textContent = `${terms.length ? `${found.length} of ` : ''}${many(all.length, 'resource')}`;
    fill(rows, found.map(drawRow));
  }

  drawRows();
  return [h('div', { class: 'search' }, search, count), rows];
}
