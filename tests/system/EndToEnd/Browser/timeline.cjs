// Reads the timeline from the screen, as a user sees it.

/** Runs in the browser. Chooses each event, the oldest first, and returns each node and resource of its diagram with the visible remark. */
async function readDiagrams() {
  const picture = document.getElementById('picture');
  const readResources = (place, owner) => [...place.querySelectorAll('.service')].map(resource => ({
    name: resource.querySelector('.label').innerText.trim(), owner, note: resource.querySelector('small')?.innerText ?? '',
    isRed: resource.matches('.bad'),
  }));
  const waitUntilDrawn = () => new Promise(resolve => new MutationObserver((_, observer) => {
    if (picture.ariaBusy === 'false') resolve(observer.disconnect());
  }).observe(picture, { attributes: true }));
  const diagrams = [];
  for (const position of [...document.querySelectorAll('#events [data-key]')].map(event => event.dataset.key).reverse()) {
    document.querySelector(`#events [data-key="${CSS.escape(position)}"] button`).click();
    await waitUntilDrawn();
    picture.querySelector('.more[aria-expanded=false]')?.click();
    const nodes = [...picture.querySelectorAll('.node')].map(node => ({ node, name: node.querySelector('b').innerText }));
    diagrams.push({
      position,
      text: document.querySelector('#side h3').innerText,
      summary: document.querySelector('#side .status').innerText.trim(),
      nodes: nodes.map(({ node, name }) => ({ name, note: node.querySelector('.how')?.innerText ?? '' })),
      resources: [...nodes.flatMap(({ node, name }) => readResources(node, name)), ...readResources(picture.querySelector('.nowhere'), '')],
    });
  }
  return diagrams;
}

/** Loads all events, and returns their diagrams. */
async function readTimeline(page) {
  const older = page.locator('#events .older button');
  while (await older.count()) {
    await Promise.all([page.waitForResponse(/history\?before=[^&]/), older.click()]);
    await page.waitForSelector('#events:not([aria-busy=true])');
  }
  return page.evaluate(readDiagrams);
}

module.exports = { readTimeline };
