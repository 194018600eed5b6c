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
    if (name.startsWith('on')) Object.assign(element, { [name]: value });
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
  keepFocus(element, () => {
    element.replaceChildren();
    put(element, null, children);
  });
}

/**
 * Like `fill`, but keeps the nodes that are unchanged, and with them the selected text and the scroll positions. The new elements may be
 * discarded, so nothing may refer to them, and their only handler is `onclick`. The attribute `data-key` tells similar ones apart.
 * @param {HTMLElement} element
 * @param {...unknown} children
 */
export function patch(element, ...children) {
  keepFocus(element, () => patchChildren(element, h('div', null, children)));
}

/**
 * @param {HTMLElement} element
 * @param {() => void} change
 */
function keepFocus(element, change) {
  const focused = document.activeElement instanceof HTMLElement && element.contains(document.activeElement) ? document.activeElement : null;
  change();
  if (focused && !focused.isConnected) (findControl(focused.dataset.name, element) ?? element).focus({ preventScroll: true });
}

/**
 * @param {Node} parent
 * @param {Node} model
 */
function patchChildren(parent, model) {
  const remaining = [...parent.childNodes];
  for (const wanted of [...model.childNodes]) {
    const index = remaining.findIndex(each => isAlike(each, wanted));
    if (index < 0) {
      parent.insertBefore(wanted, remaining[0] ?? null);
      continue;
    }
    const kept = remaining[index];
    for (const passed of remaining.splice(0, index + 1)) if (passed !== kept) passed.remove();
    if (kept instanceof Text) patchText(kept, wanted.textContent ?? '');
    else patchChildren(kept, wanted);
    if (kept instanceof HTMLElement && wanted instanceof HTMLElement) kept.onclick = wanted.onclick;
  }
  for (const surplus of remaining) surplus.remove();
}

/**
 * @param {Node} one
 * @param {Node} other
 */
const isAlike = (one, other) => one.nodeName === other.nodeName && (!(one instanceof Element && other instanceof Element)
  || one.attributes.length === other.attributes.length && [...one.attributes].every(({ name, value }) => other.getAttribute(name) === value));

/**
 * Replaces only the words that differ, so that a selection survives a change of the counts and times around it.
 * @param {Text} node
 * @param {string} text
 */
function patchText(node, text) {
  if (node.data === text) return;
  const [before, after] = [node.data.split(/(?= )/), text.split(/(?= )/)];
  let [offset, start] = [0, 0];
  for (; start < Math.min(before.length, after.length); start++) {
    if (before[start] !== after[start]) {
      if (before.length !== after.length) break;
      node.replaceData(offset, before[start].length, after[start]);
    }
    offset += after[start].length;
  }
  node.replaceData(offset, node.length, after.slice(start).join(''));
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
