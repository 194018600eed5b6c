// Opens the documentation site from file:// in Chromium, and uses its search and its navigation. Exits with 1 at the first fault.
// Usage: node site.cjs INDEX_HTML SCREENSHOT_FOLDER
const assert = require('node:assert/strict');
const { pathToFileURL } = require('node:url');
const { chromium } = require('playwright-core');

const index = pathToFileURL(process.argv[2]).href;
const screenshots = process.argv[3];
const SCREENS = { desktop: { width: 1440, height: 900 }, phone: { width: 390, height: 844 } };

async function search(page, query) {
  await page.getByRole('searchbox').fill(query);
  await page.keyboard.press('Enter');
  await page.waitForURL(/search\.html/);
  return page.locator('#Results h2 a').evaluateAll(links => links.map(link => link.getAttribute('href').split('#')[0]));
}

async function look(page, name) {
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${page.url()} is wider than the screen`);
  await page.screenshot({ path: `${screenshots}/site-${name}.png` });
}

async function read(page, name) {
  await page.goto(index);
  await look(page, `index-${name}`);
  assert.equal((await search(page, 'fencing'))[0], 'docs/guide/fencing.html');
  await look(page, `search-${name}`);
  await page.locator('#Results h2 a').first().click();
  await page.waitForURL(/fencing\.html#./);
  await page.waitForSelector(':is(h1, h2, h3):target');
  await look(page, `page-${name}`);
}

async function checkQueries(page) {
  assert.ok((await search(page, 'timing.grace')).includes('docs/reference/configuration.html'));
  assert.ok((await search(page, '--json exit')).includes('docs/reference/commands.html'));
  assert.equal((await search(page, 'fencing xyzzy'))[0], 'docs/guide/fencing.html');
  assert.deepEqual(await search(page, 'xyzzy'), []);
  assert.deepEqual(await search(page, ' '), []);
  assert.deepEqual(await search(page, '<xyzzy>([*\\'), []);
  assert.equal(await page.locator('#Summary').innerText(), '0 sections match "<xyzzy>([*\\".');
  await page.getByRole('searchbox').fill('fenced');
  assert.ok((await page.locator('#Results mark').allInnerTexts()).includes('fencing'), 'typing updates the results, with other endings');
  assert.ok(!(await search(page, 'lease')).some(url => url.includes('internals/')));
  await page.goto(new URL('docs/internals/README.html', index).href);
  assert.match((await search(page, 'lease'))[0], /internals\//);
  await page.getByRole('checkbox').uncheck();
  assert.doesNotMatch(await page.locator('#Results h2 a').first().getAttribute('href'), /internals\//);
}

async function checkEveryPageFits(page) {
  for (const url of await page.locator('nav.pages a').evaluateAll(links => links.map(link => link.href))) {
    await page.goto(url);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${url} is wider than the screen`);
    assert.ok(await page.evaluate(() => [...document.images].every(image => image.naturalWidth > 0)), `${url} has a broken picture`);
  }
}

async function main() {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium' });
  try {
    for (const [screen, viewport] of Object.entries(SCREENS)) for (const colorScheme of ['light', 'dark']) {
      const page = await browser.newPage({ viewport, colorScheme, offline: true });
      const faults = [];
      page.on('pageerror', error => faults.push(error.message));
      page.on('requestfailed', request => faults.push(`cannot load ${request.url()}`));
      await read(page, `${screen}-${colorScheme}`);
      if (colorScheme === 'light') await (screen === 'phone' ? checkEveryPageFits(page) : checkQueries(page));
      assert.deepEqual(faults, []);
      await page.close();
    }
  } finally {
    await browser.close();
  }
}

main();
