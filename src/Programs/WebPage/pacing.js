// Keeps the page usable while states arrive in quick succession, as they do when a service keeps crashing.

/** A press that lasts longer, or whose end the page does not see, no longer delays the drawing. */
const PRESS_MAX_MS = 5000;

let draw = () => {};
let isPressed = false;
let isDrawingDue = false;

/** @type {HTMLElement[]} */
let wantedInView = [];

/** @type {string | undefined} The name of the button that got the last single click. */
let clicked;

/** @type {ReturnType<typeof setTimeout> | undefined} */
let pressTimer;

/** @param {() => void} drawPage */
export function connectDrawing(drawPage) {
  draw = drawPage;
  addEventListener('pointerdown', beginPress, true);
  addEventListener('keydown', event => { if (event.key === ' ') beginPress(event); }, true);
  addEventListener('click', takeClick, true);
  // The click follows in the same task as the release.
  for (const release of ['pointerup', 'pointercancel', 'keyup']) addEventListener(release, () => setTimeout(endPress), true);
}

/** Draws the page, but not while a button is held down: a button that is replaced before its release gets no click. */
export function redraw() {
  isDrawingDue = isPressed;
  if (isPressed) return;
  draw();
  for (const panel of wantedInView.splice(0)) panel.scrollIntoView();
}

/**
 * Draws the page and scrolls to these panels in turn. On a phone, the result of a tap is usually far from it.
 * @param {...HTMLElement} panels
 */
export function reveal(...panels) {
  wantedInView = panels;
  redraw();
}

/**
 * Returns a function that runs a task. Calls during a run cause one more run, so that a slow task neither piles up nor starves.
 * @param {() => Promise<void>} task
 */
export function coalesce(task) {
  let [isRunning, isDue] = [false, false];
  return async () => {
    isDue = true;
    if (isRunning) return;
    isRunning = true;
    try {
      while (isDue) {
        isDue = false;
        await task();
      }
    } finally {
      isRunning = false;
    }
  };
}

/**
 * The first click of a double click can bring another button under the pointer, which the second one must not press.
 * @param {MouseEvent} event
 */
function takeClick(event) {
  isPressed = false;
  const name = event.target instanceof Element ? event.target.closest('button')?.dataset.name : undefined;
  if (event.detail < 2) clicked = name;
  else if (name !== undefined && name !== clicked) {
    event.stopPropagation();
    event.preventDefault();
  }
}

/** @param {Event} event */
function beginPress({ target }) {
  if (!(target instanceof Element && target.closest('button'))) return;
  isPressed = true;
  clearTimeout(pressTimer);
  pressTimer = setTimeout(endPress, PRESS_MAX_MS);
}

function endPress() {
  isPressed = false;
  if (isDrawingDue) redraw();
}
