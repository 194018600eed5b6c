// Builds elements. Text is only ever set as text, so that no name, reason or output of a program can become markup.

/** @typedef {Record<string, unknown> | null} Attributes */

const QUOTED = /`([^`\n]+)`/g;

/** @param {string} id */
export function $(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`the page has no element ${id}`);
  return element;
}

/**
 * Sets attributes and appends children. Lists of children are flattened, and null, undefined and false are left out.
 * @template {HTMLElement | SVGElement} T
 * @param {T} element
 * @param {Attributes | undefined} attributes
 * @param {unknown[]} children
 */
export function put(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith('on')) element.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    else if (name.startsWith('--')) element.style.setProperty(name, `${value}`);
    else if (name === 'style') for (const [rule, set] of Object.entries(value)) element.style.setProperty(rule, set);
    else element.setAttribute(name, `${value}`);
  }
  const shown = children.flat(9).filter(child => child !== null && child !== undefined && child !== false);
  element.append(...shown.map(child => child instanceof Node ? child : `${child}`));
  return element;
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} [attributes]
 * @param {...unknown} children
 */
export const h = (tag, attributes, ...children) => put(document.createElement(tag), attributes, children);

/**
 * @param {string} name Identifies the button, so that it keeps the focus when it is drawn again.
 * @param {Attributes} attributes
 * @param {...unknown} children
 */
export const button = (name, attributes, ...children) => h('button', { type: 'button', 'data-name': name, ...attributes }, ...children);

/**
 * Creates an ordinary button whose label is also its name.
 * @param {string} label
 * @param {() => unknown} onclick
 */
export const act = (label, onclick) => button(label, { class: 'act', onclick }, label);

/**
 * Replaces the content of an element. If the focused control is gone afterwards, the element itself gets the focus.
 * @param {HTMLElement} element
 * @param {...unknown} children
 */
export function fill(element, ...children) {
  const focused = document.activeElement instanceof HTMLElement && element.contains(document.activeElement) ? document.activeElement : null;
  element.replaceChildren();
  put(element, null, children);
  if (focused) (findControl(focused.dataset.name, element) ?? element).focus({ preventScroll: true });
}

/**
 * @param {string | undefined} name
 * @param {ParentNode} within
 */
export const findControl = (name, within = document) =>
  /** @type {HTMLElement[]} */ ([...within.querySelectorAll('[data-name]')]).find(element => element.dataset.name === name);

/**
 * Messages quote commands and keys in backticks. These become code elements, whose content is still only text.
 * @param {string} text Must not quote a program, whose output could otherwise pass for the product's advice.
 */
export const rich = text => text.split(QUOTED).map((part, index) => index % 2 ? h('code', {}, part) : part);

/**
 * Shows a text that may quote a program, such as a reason or the text of a problem, exactly as it is.
 * @param {string} text
 */
export const verbatim = text => h('span', { class: 'verbatim' }, text);

/**
 * Only the events of operators quote commands.
 * @param {{ kind: string, text: string }} event
 */
export const eventText = ({ kind, text }) => kind === 'operator' ? rich(text) : verbatim(text);

/** @param {string} text */
export const plain = text => text.replace(QUOTED, '$1');

/** @param {string} text */
export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {string} name */
export const breakable = name => name.split(/(?<=[._])/).map((part, index) => index ? [h('wbr'), part] : part);

/**
 * Formats a time, with its date unless that is today.
 * @param {number} ms
 */
export function clock(ms) {
  const at = new Date(ms);
  const time = at.toLocaleTimeString([], { hourCycle: 'h23' });
  if (at.toDateString() === new Date().toDateString()) return time;
  return `${at.toLocaleDateString([], { month: 'short', day: 'numeric' })} ${time}`;
}

/**
 * Has a screen reader say a sentence.
 * @param {string} text
 */
export function announce(text) {
  $('spoken').textContent = plain(text);
}
