// The symbols of states. Each has a shape of its own, so that colour is never the only cue.
import { put } from './dom.js';

const DISC = 'M8 1a7 7 0 1 0 0 14A7 7 0 0 0 8 1Z';
const TICK = 'M4.6 8.3 7 10.7 11.5 5.6';

/** The colour, the outline and the sign on it. */
const SHAPES = {
  good: ['--good', DISC, TICK],
  here: ['--rail', DISC, TICK],
  warning: ['--warn-line', 'M8 1.2 15.4 14.6H.6Z', 'M8 6v4M8 12v.6'],
  bad: ['--bad-line', 'M5 1h6l4 4v6l-4 4H5l-4-4V5Z', 'M5.2 5.2l5.6 5.6M10.8 5.2l-5.6 5.6'],
  unknown: ['--rail', DISC, 'M6 6.2a2 2 0 1 1 2 2.2v1.1M8 11.6v.6'],
  changing: ['--focus', DISC, 'M8 4.4V8l2.6 1.8'],
  held: ['--scenario', DISC, 'M6.2 5.2v5.6M9.8 5.2v5.6'],
  idle: ['--rail', 'M2 2h12v12H2Z', 'M5.2 8h5.6'],
};

/** @typedef {keyof typeof SHAPES} Shape */

/**
 * @param {'svg' | 'path'} tag
 * @param {Record<string, unknown>} attributes
 * @param {...unknown} children
 */
const svg = (tag, attributes, ...children) => put(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

/** @param {Shape} shape */
export function icon(shape) {
  const [colour, outline, sign] = SHAPES[shape];
  return svg('svg', { class: 'icon', 'data-shape': shape, viewBox: '0 0 16 16', 'aria-hidden': 'true' },
    svg('path', { d: outline, fill: `var(${colour})` }),
    svg('path', { d: sign, fill: 'none', stroke: 'var(--panel)', 'stroke-width': 1.9, 'stroke-linecap': 'round' }));
}
