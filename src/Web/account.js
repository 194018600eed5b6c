// The bar with the user and the views, and the screen of a browser that is not logged in.
import { $, act, button, capitalize, clock, fill, h, rich } from './dom.js';
import { closeEditor, isEditing, openEditor } from './editor.js';
import { continueAt, listNodes, logOut, refusal, session } from './session.js';

/** @param {string | null} silentNode The node of this page, if it does not respond. Empty if its name is unknown. */
export function drawAccount(silentNode) {
  const others = silentNode === null ? [] : listNodes().filter(node => node.name !== silentNode && new URL(node.url).origin !== location.origin);
  $('account').hidden = !session?.user && !session?.configure && !others.length;
  fill($('account'),
    session?.configure && [drawView('Cluster', !isEditing(), closeEditor), drawView('Configuration', isEditing(), openEditor)],
    others.map(node => act(`Continue at ${node.name}`, () => continueAt(node.url))),
    session?.user ? [h('span', { class: 'dim' }, `${session.user}, role ${session.role}, until ${clock(session.expires)}`), act('Log out', logOut)] : null);
}

/**
 * @param {string} label
 * @param {boolean} isShown
 * @param {() => unknown} show
 */
const drawView = (label, isShown, show) => button(label, { class: 'act view', 'aria-pressed': `${isShown}`, onclick: show }, label);

/** Shows or removes the screen that asks for a login. */
export function drawRefusal() {
  document.body.classList.toggle('refused', refusal !== null);
  $('login').hidden = refusal === null;
  if (refusal === null) return;
  document.title = 'Membership: log in';
  fill($('login'), h('h1', {}, 'Log in'), h('p', { role: 'alert' }, rich(capitalize(refusal))),
    h('p', {}, 'Run this command on the node, and open the link that it prints:'), h('p', {}, h('code', { class: 'command' }, 'mbr page login')));
}
