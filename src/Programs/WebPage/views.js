// Which view is on the screen. The style sheets show the parts of that view.
import { navigate, route } from './route.js';
import { session } from './session.js';

/** @typedef {import('./route.js').View} View */

/** @type {View} */
export let view = 'cluster';

/** @param {View} wanted */
export const mayView = wanted => wanted === 'configuration' ? Boolean(session?.configure) : wanted !== 'applications' || session !== null;

/** Switches to the view of the address, or to the diagram if the user may not see that. Returns whether the view has changed. */
export function updateView() {
  const before = view;
  document.body.dataset.view = view = mayView(route.view) ? route.view : 'cluster';
  return view !== before;
}

/** @param {View} chosen */
export const showView = chosen =>
  navigate({ view: chosen, selected: chosen === 'cluster' || chosen === 'services' ? route.selected : null });

/** @param {import('./route.js').Selection | null} selected */
export const select = selected => navigate({ view, selected });
