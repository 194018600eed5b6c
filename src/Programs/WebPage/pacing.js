// Keeps the page usable while states arrive in quick succession, as they do when a service keeps crashing.

/** A press that lasts longer, or whose end the page does not see, no longer delays the drawing. */
const PRESS_MAX_MS = 5000;

let draw = () => {};
let isPressed = false;
let isDrawingDue = false;

/** @type {ReturnType<typeof setTimeout> | undefined} */
let pressTimer;

/** @param {() => void} drawPage */
export function connectDrawing(drawPage) {
  draw = drawPage;
  addEventListener('pointerdown', beginPress, true);
  addEventListener('keydown', event => { if (event.key === ' ') beginPress(event); }, true);
  addEventListener('click', () => { isPressed = false; }, true);
  // The click follows in the same task as the release.
  for (const release of ['pointerup', 'pointercancel', 'keyup']) addEventListener(release, () => setTimeout(endPress), true);
}

/** Draws the page, but not while a button is held down: a button that is replaced before its release gets no click. */
export function redraw() {
  isDrawingDue = isPressed;
  if (!isPressed) draw();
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
