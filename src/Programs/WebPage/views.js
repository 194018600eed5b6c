// Which view is on the screen. The style sheets show the parts of that view.

/** @typedef {'cluster' | 'services' | 'applications' | 'configuration'} View */

/** @type {View} */
export let view = 'cluster';

let onChange = () => {};

/** @param {() => void} changed */
export function connectViews(changed) {
  onChange = changed;
}

/** @param {View} chosen */
export function showView(chosen) {
  document.body.dataset.view = view = chosen;
  onChange();
}
