// Works the page in Chromium with the keyboard. Only the commands "click", "tap" and "double" use the mouse.
// Usage: node keyboard.cjs URL REPOSITORY. Lines in: the commands below. Lines out: "done" or "wrong TEXT" for each command.
const { chromium } = require('playwright-core');
const fs = require('node:fs');
const readline = require('node:readline');
const { findBadContent, findUnreadableText } = require('./layout.cjs');
const { readTimeline } = require('./timeline.cjs');

const DESKTOP = { width: 1440, height: 900 };
const PHONE = { width: 390, height: 844 };
const PICTURE = { width: 1280, height: 680 };
const TAB_STOPS_MAX = 500;
const say = text => process.stdout.write(`${text.replaceAll('\n', ' ')}\n`);

let page;
const wrong = [];

function watch(opened) {
  page = opened;
  page.on('pageerror', error => wrong.push(`${error}`));
  page.on('dialog', dialog => { wrong.push(`a dialog: ${dialog.message()}`); dialog.dismiss(); });
  page.on('console', message => { if (message.type() === 'error' && !/Failed to load|ERR_/.test(message.text())) wrong.push(message.text()); });
}

// Runs in the browser. A field is known by its key, a node as "node ID", and all else by what it says.
function hasControl([label, mustHaveFocus]) {
  const controls = mustHaveFocus ? [document.activeElement] : [...document.querySelectorAll('button, input, select, textarea, summary')];
  return controls.some(control => control.checkVisibility() && [
    control.ariaLabel, control.name, control.labels?.[0]?.textContent, control.textContent, control.title, control.dataset.name,
  ].includes(label));
}

async function tabTo(label) {
  await page.waitForFunction(hasControl, [label, false]);
  for (let stops = 0; !await page.evaluate(hasControl, [label, true]); stops++) {
    if (stops === TAB_STOPS_MAX) throw new Error(`the Tab key does not reach "${label}"`);
    await page.keyboard.press('Tab');
  }
}

async function press(label) {
  await tabTo(label);
  await page.keyboard.press('Enter');
}

// The argument is a selector without spaces, followed by the text.
async function waitForText(argument, isWanted, tab = page) {
  const [, selector, words] = argument.match(/^(\S+) (.*)$/);
  // The body is hidden while the page reloads itself.
  await tab.waitForFunction(([where, what, wanted]) => !document.body?.hidden && document.querySelector(where)?.innerText.includes(what) === wanted, [selector, words, isWanted])
    .catch(async () => wrong.push(`${selector} is wrong in "${await tab.innerText('body')}"`));
}

// Runs in the browser. Hidden elements, the values of fields and the storage count too.
function lacksText(text) {
  const fields = [...document.querySelectorAll('input, textarea')].map(field => field.value);
  return ![document.documentElement.outerHTML, ...fields, JSON.stringify([localStorage, sessionStorage])].some(part => part.includes(text));
}

// Holds a button down until the page has received a new state of the cluster.
async function clickSlowly(label) {
  await findButton(label).hover();
  await page.mouse.down();
  await waitForPicture();
  await page.mouse.up();
}

const findButton = label => page.getByRole('button', { name: label, exact: true });
const waitForPicture = () =>
  page.waitForResponse(async response => response.url().includes('/live?') && (await response.text()).includes('event: picture'));

// The second click of a double click arrives after the page has reacted to the first.
async function clickTwice(label) {
  await findButton(label).hover();
  for (const clickCount of [1, 2]) {
    await page.mouse.down({ clickCount });
    await page.mouse.up({ clickCount });
    if (clickCount === 1) await findButton(label).waitFor({ state: 'detached' });
  }
}

// Selects a text as the mouse would, and checks that it is still selected after the page has drawn new states.
async function checkSelection(argument) {
  const [, selector, words] = argument.match(/^(\S+) (.*)$/);
  await waitForText(argument, true);
  await page.evaluate(([where, what]) => {
    const texts = document.createTreeWalker(document.querySelector(where), NodeFilter.SHOW_TEXT);
    while (!texts.currentNode.data?.includes(what) && texts.nextNode());
    const start = texts.currentNode.data.indexOf(what);
    getSelection().setBaseAndExtent(texts.currentNode, start, texts.currentNode, start + what.length);
  }, [selector, words]);
  await waitForPicture();
  await waitForPicture();
  const selected = await page.evaluate(() => `${getSelection()}`);
  if (selected !== words) wrong.push(`the selection is "${selected}"`);
}

// Checks that an element begins on the screen, or at most this many screens further down.
async function checkReach(selector, screens) {
  await page.waitForFunction(() => !/Simulating …|Loading …/i.test(document.body.innerText));
  const { y } = await page.locator(selector).first().boundingBox();
  if (y < -1 || y > (screens + 1) * page.viewportSize().height - 40) wrong.push(`${selector} is at ${Math.round(y)} px`);
}

// Runs in the browser. Reports each later moment at which the element lacks the text.
function watchText([selector, words]) {
  const check = () => document.querySelector(selector)?.textContent.includes(words)
    || console.error(`${selector} lacked "${words}" under the headline "${document.querySelector('h1').textContent}"`);
  new MutationObserver(check).observe(document.body, { childList: true, characterData: true, subtree: true });
  check();
}

async function look(path) {
  await page.waitForFunction(() => !/Simulating …|Loading …/i.test(document.body.innerText));
  for (const [name, size] of [['phone', PHONE], ['desktop', DESKTOP]]) {
    await page.setViewportSize(size);
    for (const colorScheme of ['dark', 'light']) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${path}-${name}-${colorScheme}.png`, fullPage: true });
    }
    for (const check of [findUnreadableText, findBadContent]) wrong.push(...(await page.evaluate(check)).map(fault => `${name}: ${fault}`));
  }
}

async function main([url, repository]) {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium', args: ['--no-sandbox', '--disable-gpu'] });
  async function open(link) {
    await page?.context().close();
    const context = await browser.newContext({ viewport: DESKTOP, ignoreHTTPSErrors: true });
    watch(await context.newPage());
    await page.goto(link);
  }
  let resume = () => {};
  const commands = {
    open,   // in a new browser profile
    go: link => page.goto(link),   // in the same tab
    tab: async link => { watch(await page.context().newPage()); await page.goto(link); },   // in another tab of the same profile
    back: () => page.goBack(),
    address: hash => page.waitForFunction(wanted => location.hash === wanted, hash),
    click: clickSlowly,
    double: clickTwice,
    phone: () => page.setViewportSize(PHONE),
    tap: selector => page.locator(selector).first().click(),
    onscreen: selector => checkReach(selector, 0),
    nearby: selector => checkReach(selector, 1),
    mark: checkSelection,
    shot: name => page.screenshot({ path: `${repository}/.build/page/${name}.png` }),   // only the visible part
    timeline: async file => fs.writeFileSync(file, JSON.stringify(await readTimeline(page))),
    // Replaces fields in the server's answers for a path, as in: session {"role":"read"}
    alter: argument => {
      const [, path, fields] = argument.match(/^(\S+) (.*)$/);
      return page.route(url => url.pathname.endsWith(`/${path}`),
        async route => route.fulfill({ json: { ...await (await route.fetch()).json(), ...JSON.parse(fields) } }));
    },
    // LABEL=TEXT checks the content of a field.
    holds: async argument => {
      const [, label, text] = argument.match(/^([^=]+)=(.*)$/);
      await tabTo(label);
      const value = await page.evaluate(() => document.activeElement.value);
      if (value !== text) wrong.push(`${label} holds "${value}"`);
    },
    always: argument => page.evaluate(watchText, argument.match(/^(\S+) (.*)$/).slice(1)),
    // Holds the requests for a path back until "resume".
    delay: async path => {
      const resumed = new Promise(resolve => { resume = resolve; });
      await page.route(url => url.pathname.endsWith(`/${path}`), route => resumed.then(() => route.continue()));
    },
    resume: async () => resume(),
    tabs: async count => {
      while (page.context().pages().length < Number(count)) await (await page.context().newPage()).goto(page.url());
      await page.bringToFront();
    },
    everywhere: argument => Promise.all(page.context().pages().map(tab => waitForText(argument, true, tab))),   // "see" in all tabs
    nowhere: text => Promise.all(page.context().pages().map(tab => tab.waitForFunction(lacksText, text))),
    // The selected text of the focused field, and the line number beside it.
    selected: async text => {
      const found = await page.evaluate(() => {
        const { value, selectionStart, selectionEnd, previousSibling } = document.activeElement;
        const number = previousSibling.value.split('\n')[value.slice(0, selectionStart).split('\n').length - 1];
        return `${number} ${value.slice(selectionStart, selectionEnd).trim()}`;
      });
      if (!found.startsWith(text)) wrong.push(`the selection is "${found}"`);
    },
    press,
    reload: () => page.reload(),
    see: argument => waitForText(argument, true),
    miss: argument => waitForText(argument, false),
    look: name => look(`${repository}/.build/page/${name}`),
    picture: async () => {
      const isForManual = process.env.REWRITE === '1';
      await page.setViewportSize(PICTURE);
      if (isForManual) await waitForText('#side stalled', false);   // a note about the test's own busy host
      await page.screenshot({ path: `${repository}/${isForManual ? 'docs/images' : '.build/page'}/page.png` });
    },
    key: name => page.keyboard.press(name),
    // LABEL=TEXT replaces the content of a field, or chooses from a list.
    type: async argument => {
      const [, label, text] = argument.match(/^([^=]+)=(.*)$/);
      await tabTo(label);
      if (await page.evaluate(() => document.activeElement.matches('input'))) await page.keyboard.press('Control+A');
      await page.keyboard.type(text);
    },
    append: async text => {
      await page.keyboard.press('Control+End');
      await page.keyboard.type(text);
    },
    // Presses a button that opens another tab, and goes on there.
    follow: async label => watch((await Promise.all([page.waitForEvent('popup'), press(label)]))[0]),
  };
  await open(url);
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [, command, argument] = line.match(/^(\w+) ?(.*)$/);
    await commands[command](argument).catch(async error => wrong.push(`${error}; the page says: ${await page.innerText('body')}`));
    say(wrong.length ? `wrong ${[...new Set(wrong.splice(0))].join('; ')}` : 'done');
  }
  await browser.close();
}

// Standard input would keep the program alive.
main(process.argv.slice(2)).then(() => process.exit(0), error => { say(`wrong ${error}`); process.exit(1); });
