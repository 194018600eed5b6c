// The form for one resource. Its fields come from the table of keys, and the daemon checks the values.
import { act, breakable, button, fill, h, rich } from './dom.js';

/** @typedef {{ key: string, meaning: string, default: string, range: string, required: boolean, common: boolean, list: boolean, choices: string[] }} Field */
/** @typedef {{ type: string, summary: string, fields: Field[] }} Form */
/** @typedef {{ name: string, type: string, settings: [string, string][], summary: string }} Resource The summary hides passwords. */
/** @typedef {{ verb: 'add' | 'set' | 'remove', name: string, type: string, settings: string[], unset: string[] }} Edit */

/**
 * @param {Map<string, string>} typed The values that the user has entered, by the id of their field. The form adds to them.
 * @param {Form[]} forms
 * @param {Resource[]} resources All resources of the draft.
 * @param {Resource | null} resource The resource to change, or null to add one.
 * @param {(edit: Edit) => Promise<string | null>} save Resolves to the reason why the draft was not changed.
 * @param {() => void} cancel
 */
export function drawForm(typed, forms, resources, resource, save, cancel) {
  const written = new Map(resource?.settings);
  const others = resources.map(each => each.name).filter(each => each !== resource?.name);
  const name = h('input', { id: 'resource-name', required: '', autocomplete: 'off', spellcheck: 'false' });
  const type = h('select', { id: 'resource-type', onchange: () => drawFields() }, forms.map(form => h('option', {}, form.type)));
  const [fields, problem] = [h('div', {}), h('p', { class: 'error', role: 'alert' })];

  name.value = typed.get(name.id) ?? '';
  type.value = typed.get(type.id) ?? type.value;

  /** @param {Event & { target: HTMLInputElement | HTMLSelectElement }} event */
  const remember = ({ target }) => typed.set(target.id, target.value);

  function drawFields() {
    const form = forms.find(each => each.type === (resource?.type ?? type.value));
    const known = (form?.fields ?? []).map(field => field.key === 'with' ? { ...field, choices: others } : field);
    const unknown = [...written.keys()].filter(key => !known.some(field => field.key === key))
      .map(key => ({ key, meaning: '', default: '', range: '', required: false, common: false, list: false, choices: [] }));
    /** @param {Field} field */
    const isProminent = field => field.required || field.common || written.has(field.key) || typed.has(getId(field));
    /** @param {Field} field */
    const draw = field => drawField(field, typed.get(getId(field)) ?? written.get(field.key) ?? '');
    const first = [...known, ...unknown].filter(isProminent).sort((one, other) => Number(other.required) - Number(one.required));
    fill(fields, form && h('p', { class: 'dim' }, rich(`The resource is ${form.summary}.`)), first.map(draw),
      h('details', {}, h('summary', {}, 'More settings'), known.filter(field => !isProminent(field)).map(draw)));
  }

  /** @param {SubmitEvent} event */
  async function submit(event) {
    event.preventDefault();
    const changed = [...new FormData(element)].map(([key, value]) => [key, `${value}`])
      .filter(([key, value]) => value !== (written.get(key) ?? '')).map(([key, value]) => [key, value.trim()]);
    problem.textContent = await save({
      verb: resource ? 'set' : 'add',
      name: resource?.name ?? name.value.trim(),
      type: type.value,
      settings: changed.filter(([, value]) => value).map(([key, value]) => `${key}=${value}`),
      unset: changed.filter(([key, value]) => !value && written.has(key)).map(([key]) => key),
    }) ?? '';
  }

  drawFields();
  const element = h('form', { onsubmit: submit, oninput: remember }, h('h3', {}, resource ? `Change ${resource.name}` : 'Add a resource'),
    !resource && [h('div', { class: 'field' }, h('label', { for: name.id }, 'name'), name), h('div', { class: 'field' }, h('label', { for: type.id }, 'type'), type)],
    fields, problem, h('div', { class: 'acts' }, button('save', { type: 'submit', class: 'act main' }, 'Try'), act('Cancel', cancel)));
  return element;
}

/** @param {Field} field */
const getId = field => `key-${field.key}`;

/**
 * @param {Field} field
 * @param {string} value
 */
function drawField(field, value) {
  const id = getId(field);
  const attributes = { id, name: field.key, required: field.required && '', 'aria-describedby': `${id}-help` };
  const control = field.choices.length
    ? h('select', attributes, [...new Set(['', ...field.choices, value])].map(choice => h('option', { value: choice }, choice || 'not set')))
    : h('input', { ...attributes, autocomplete: 'off', spellcheck: 'false' });
  control.value = value;
  const help = [
    field.meaning, !field.choices.length && field.range && `Values: ${field.range.replace(/\.$/, '')}.`,
    field.list && 'Write a list as `[a, b]`.', field.default && `Default: ${field.default}.`,
  ];
  return h('div', { class: 'field' }, h('label', { for: id }, breakable(field.key), !field.required && h('small', { class: 'dim' }, ' optional')), control,
    h('small', { id: `${id}-help`, class: 'dim' }, rich(help.filter(Boolean).join(' '))));
}
