// Finds what a person would call broken in the page as it is rendered now. The functions that take no page run inside the browser.

const PHONE_WIDTH_MAX = 760;

/** Returns descriptions of text that is clipped, leaves its box, covers other text or is broken inside a short name. */
function findUnreadableText() {
  const faults = [];
  const lines = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let text = walker.nextNode(); text; text = walker.nextNode()) {
    const element = text.parentElement;
    const words = text.textContent.trim();
    if (!words || element.id === 'spoken' || !element.checkVisibility({ visibilityProperty: true })) continue;
    const range = document.createRange();
    range.selectNodeContents(text);
    const rectangles = [...range.getClientRects()].filter(rectangle => rectangle.width > 1);
    if (/^\w{1,8}$/.test(words) && rectangles.length > 1) faults.push(`"${words}" is broken across lines`);
    for (let { left, right, top, bottom } of rectangles) {
      let isScrolled = false;
      for (let box = element; box !== document.body; box = box.parentElement) {
        const style = getComputedStyle(box);
        const scrolls = style.overflowY === 'auto';
        if (style.display === 'contents' || style.overflowY === 'visible' && !box.matches('.panel, .node, li, button, #head')) continue;
        const edge = box.getBoundingClientRect();
        isScrolled ||= scrolls;
        const leaves = left < edge.left - 1 || right > edge.right + 1 || !isScrolled && (top < edge.top - 2 || bottom > edge.bottom + 2);
        if (leaves) faults.push(`"${words}" does not fit into ${box.id || box.className || box.tagName}`);
        if (scrolls) [top, bottom] = [Math.max(top, edge.top), Math.min(bottom, edge.bottom)];
      }
      lines.push({ words, left, right, top, bottom });
    }
  }
  const overlap = (one, other, from, to) => Math.min(one[to], other[to]) - Math.max(one[from], other[from]);
  lines.forEach((line, index) => {
    const covered = lines.slice(0, index).find(other => overlap(line, other, 'left', 'right') > 2 && overlap(line, other, 'top', 'bottom') > 4);
    if (covered) faults.push(`"${line.words}" overlaps "${covered.words}"`);
  });
  const excess = document.documentElement.scrollWidth - document.documentElement.clientWidth;
  return excess > 0 ? [...faults, `the page is ${excess} px too wide`] : faults;
}

/** Returns descriptions of empty panels, and of text that was meant for a program. */
function findBadContent() {
  const faults = [];
  for (const panel of document.querySelectorAll('.panel')) {
    const headings = [...panel.querySelectorAll('h2')].map(heading => heading.innerText).join('');
    const isEmpty = panel.innerText.replace(/\s/g, '') === headings.replace(/\s/g, '');
    if (panel.checkVisibility() && isEmpty) faults.push(`the panel ${panel.id} is empty`);
  }
  const raw = document.body.innerText.match(/.{0,30}([{[]\s*"|"\w+"\s*:\s*[\d"[{]|\bundefined\b|\bNaN\b|\[object ).{0,30}/);
  if (raw) faults.push(`raw text: ${raw[0]}`);
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let text = texts.nextNode(); text; text = texts.nextNode()) {
    const isQuotation = text.parentElement.closest('.verbatim, code, #spoken');
    if (text.data.includes('`') && !isQuotation && text.parentElement.checkVisibility()) faults.push(`raw text: ${text.data}`);
  }
  if (document.querySelector('body :is(img, script, iframe, a), b b')) faults.push('text was rendered as HTML');
  return faults;
}

/** The what-if panel begins on the first screen, and the diagram stays where it is while one scrolls through that panel. */
function findBadDesktopOrder() {
  const top = id => document.getElementById(id).getBoundingClientRect().top;
  const faults = top('side') > innerHeight - 60 ? ['the what-if panel is below the fold'] : [];
  const before = top('picture');
  document.getElementById('side').scrollIntoView({ block: 'end' });
  if (top('picture') !== before) faults.push('the diagram scrolls away with the what-if panel');
  document.getElementById('right').scrollTop = 0;
  return faults;
}

/** The diagram comes first. */
function findBadPhoneOrder() {
  const top = id => document.getElementById(id).getBoundingClientRect().top;
  return ['problems', 'side', 'notes', 'past']
    .filter(id => document.getElementById(id).checkVisibility() && top(id) < top('picture')).map(id => `${id} is above the diagram`);
}

/** Waits until the page has loaded everything, and returns its faults. */
async function findLayoutFaults(page) {
  await page.waitForSelector('.node');
  await page.waitForFunction(() => !/Simulating …|Loading …/i.test(document.body.innerText));
  const { width } = page.viewportSize();
  const faults = [];
  for (const check of [findUnreadableText, findBadContent, width > PHONE_WIDTH_MAX ? findBadDesktopOrder : findBadPhoneOrder]) {
    faults.push(...await page.evaluate(check));
  }
  return [...new Set(faults)].slice(0, 5).map(fault => `${width} px: ${fault}`);
}

/** Opens an empty page of the given size. A narrow one behaves like a phone, whose scroll bars take no space. */
const openPage = (browser, width, height, colorScheme = 'light') =>
  browser.newPage({ viewport: { width, height }, isMobile: width <= PHONE_WIDTH_MAX, colorScheme });

module.exports = { findBadContent, findLayoutFaults, findUnreadableText, openPage };
