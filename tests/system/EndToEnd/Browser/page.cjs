// Opens the page of a daemon in Debian's Chromium, says each headline that it shows, and looks at the page itself when it is told to.
// Usage: node page.cjs URL REPOSITORY. Lines in: the commands in main(). Lines out: "headline TEXT", and "done" or "wrong TEXT" for each command.
const { chromium } = require('playwright-core');
const readline = require('node:readline');
const { findLayoutFaults, openPage } = require('./layout.cjs');
const { samples, serveSample } = require('./samples.cjs');

const SIZES = [[1440, 900], [1024, 768], [390, 844], [320, 640]];
const say = text => process.stdout.write(`${text.replaceAll('\n', ' ')}\n`);

// What a person would call broken, at each size and in both themes.
async function look(browser, url, screenshots) {
  const wrong = [];
  for (const [width, height] of SIZES) for (const colorScheme of ['light', 'dark']) {
    const page = await openPage(browser, width, height, colorScheme);
    page.on('dialog', dialog => { wrong.push(`a dialog: ${dialog.message()}`); dialog.dismiss(); });
    page.on('request', request => { if (!request.url().startsWith(new URL(url).origin)) wrong.push(`a request to ${request.url()}`); });
    await page.goto(url);
    await page.waitForSelector('#events li');
    wrong.push(...await findLayoutFaults(page));
    if (width === 1440 || width === 390) await page.screenshot({ path: `${screenshots}-${width === 390 ? 'phone' : 'desktop'}-${colorScheme}.png`, fullPage: true });
    const found = await page.evaluate(() => {
      const light = colour => {
        const part = value => { value /= 255; return value <= 0.03928 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4; };
        const [red, green, blue] = colour.match(/[\d.]+/g).map(Number);
        return 0.2126 * part(red) + 0.7152 * part(green) + 0.0722 * part(blue);
      };
      const ground = element => {
        for (; element; element = element.parentElement) {
          const colour = getComputedStyle(element).backgroundColor;
          if (!/rgba\(.*, 0\)/.test(colour)) return colour;
        }
        return 'rgb(255, 255, 255)';
      };
      const texts = [...document.querySelectorAll('body *')].filter(element => !(element instanceof SVGElement) && [...element.childNodes].some(node => node.nodeType === 3 && node.textContent.trim()));
      return {
        pale: texts.filter(element => {
          const [text, behind] = [light(getComputedStyle(element).color), light(ground(element))];
          return (Math.max(text, behind) + 0.05) / (Math.min(text, behind) + 0.05) < 4.5;
        }).map(element => element.textContent.slice(0, 30)),
      };
    });
    if (found.pale.length) wrong.push(`${width} px, ${colorScheme}: contrast too low: ${found.pale.slice(0, 3).join(' | ')}`);
    await page.close();
  }
  return wrong;
}

const places = page => page.evaluate(() => [...document.querySelectorAll('.node')].map(node => { const box = node.getBoundingClientRect(); return [box.x, box.y, box.width].map(Math.round).join(); }).join(' '));

// What a person does, by keyboard and by mouse. Machines stay where they are, and the headline stays with the present.
async function use(browser, url) {
  const wrong = [];
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  await page.goto(url);
  await page.waitForSelector('#events li');
  const [stood, title] = [await places(page), await page.textContent('h1')];
  const see = async (what, text) => {
    await page.waitForFunction(([selector, words]) => document.querySelector(selector)?.textContent.includes(words), [what, text], { timeout: 5000 }).catch(async () => wrong.push(`${what} should contain "${text}" but contains "${await page.textContent(what)}"`));
    if (await places(page) !== stood) wrong.push(`nodes moved at "${text}"`);
    if (await page.textContent('h1') !== title) wrong.push(`the headline changed at "${text}"`);
  };
  await page.focus('.name');
  await page.keyboard.press('ArrowRight');
  await page.keyboard.press('Enter');
  await see('#side h3', 'n2');
  await page.keyboard.press('Escape');
  await page.click('.service:has-text("web")');
  await page.click('#side .act:has-text("moves to")');
  await see('.bar', 'What if web moves to');
  await page.keyboard.press('Escape');
  await see('.bar', 'Live');
  await page.click('.cable');
  await see('.bar', 'link A of n1 fails');
  await page.keyboard.press('Escape');
  await page.focus('#time');
  await page.keyboard.press('ArrowLeft');
  await see('.bar', 'State at');
  if (await page.evaluate(() => document.activeElement.id) !== 'time') wrong.push('the timeline lost the focus');
  await page.keyboard.press('Home');
  await see('.bar', 'State at');
  await page.keyboard.press('End');
  await see('.bar', 'Live');
  await page.click('#events li button');
  await see('.bar', 'State at');
  await page.keyboard.press('Escape');
  await see('.bar', 'Live');
  await page.close();
  return wrong;
}

// Clusters of other sizes, and a day of beats: the page gets its picture from here.
async function fill(browser, url) {
  const wrong = [];
  for (const [machines, count] of [[2, 1], [2, 500], [7, 30], [16, 500]]) for (const [width, height] of SIZES.slice(0, 3)) {
    const nodes = Array.from({ length: machines }, (_, at) => ({ id: at + 1, name: `machine-${at + 1}`, state: 'member', votes: 1, standby: false, links: { A: 'up', B: 'up' } }));
    const services = Array.from({ length: count }, (_, at) => ({ name: `service-${at + 1}`, state: at === 3 ? 'failed' : 'running', owner: at % machines + 1, reason: 'exit code 1', needs_operator: at === 3 }));
    const picture = { cluster: 'large', asked: 'machine-1', version: '1', state: 'degraded', next: 'Any machine can fail.', quorum: { quorate: true, votes: machines, needed: machines / 2 + 1 | 0, expected: machines, reason: 'all votes' }, nodes, services, problems: [], down_services: count > 3 ? ['service-4'] : [] };
    const page = await browser.newPage({ viewport: { width, height } });
    const beat = 'event: beat\ndata: {"now":0,"since_ms":{}}\n\n';
    await page.route('**/live*', route => route.fulfill({ contentType: 'text/event-stream', body: `event: picture\ndata: ${JSON.stringify(picture)}\n\n${beat}` }));
    await page.route('**/history*', route => route.fulfill({ json: { events: [] } }));
    await page.route('**/whatif*', route => route.fulfill({ status: 404, body: 'no' }));
    await page.goto(url);
    await page.waitForSelector('.node');
    const found = await page.evaluate(() => ({
      sideways: document.documentElement.scrollWidth - innerWidth,
      outside: [...document.querySelectorAll('.node *')].filter(element => { const [own, node] = [element.getBoundingClientRect(), element.closest('.node').getBoundingClientRect()]; return own.width && !element.closest('.cable') && (own.right > node.right + 1 || own.bottom > node.bottom + 1); }).length,
      failed: document.querySelector('h1').textContent.includes('service-4') || !document.querySelector('.service.bad'),
    }));
    if (found.sideways > 0 || found.outside || (count > 3 && !found.failed)) wrong.push(`${machines} nodes, ${count} services, ${width} px: ${JSON.stringify(found)}`);
    if (count === 500) {
      await page.click('#account >> text=Services');
      const rows = await page.locator('#services tbody th').allTextContents();
      if (rows.length !== count || rows[0] !== 'service-4') wrong.push(`the table has ${rows.length} rows, and begins with ${rows[0]}`);
    }
    if (machines === 7 && width === SIZES[0][0]) {
      const session = await page.context().newCDPSession(page);
      const heap = async () => { await session.send('HeapProfiler.collectGarbage'); return (await session.send('Runtime.getHeapUsage')).usedSize; };
      await page.unroute('**/live*');
      await page.route('**/live*', route => route.fulfill({ contentType: 'text/event-stream', body: beat.repeat(500) }));
      await page.waitForTimeout(1500);
      const before = await heap();
      for (let hour = 0; hour < 4; hour++) await page.waitForResponse('**/live*');
      const grown = await heap() - before;
      if (grown > 500_000) wrong.push(`2000 heartbeat events grew the heap by ${grown} bytes`);
    }
    await page.close();
  }
  return wrong;
}

// Each sample at each size: as it opens, with the details of a service and of a node, and with a what-if result.
async function checkSamples(browser, url) {
  const wrong = [];
  for (const [name, sample] of Object.entries(samples)) for (const [width, height] of SIZES) {
    const page = await openPage(browser, width, height);
    page.on('pageerror', error => wrong.push(`${name}: ${error}`));
    await serveSample(page, sample);
    await page.goto(url);
    const check = async step => wrong.push(...(await findLayoutFaults(page)).map(fault => `${name}, ${step}, ${fault}`));
    await check('overview');
    const text = await page.innerText('body');
    wrong.push(...sample.shows.filter(words => !text.includes(words)).map(words => `${name}, ${width} px: "${words}" is missing`));
    for (const target of ['button.service', '.name', '#side .acts .act']) {
      await page.locator(target).first().dispatchEvent('click');
      await check(target);
    }
    await page.close();
  }
  return wrong;
}

// The argument is a selector without spaces, followed by the text.
async function waitForText(page, argument, isWanted) {
  const [, selector, words] = argument.match(/^(\S+) (.*)$/);
  return page.waitForFunction(([where, what, wanted]) => document.querySelector(where)?.textContent.includes(what) === wanted, [selector, words, isWanted])
    .then(() => [], async () => [`${selector} contains "${await page.textContent(selector)}"`]);
}

async function main([url, repository]) {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium', args: ['--no-sandbox', '--disable-gpu'], ignoreDefaultArgs: ['--hide-scrollbars'] });
  const page = await browser.newPage({ viewport: { width: 1280, height: 640 } });
  page.on('pageerror', error => say(`wrong ${error}`));
  page.on('console', message => { if (message.type() === 'error' && !/Failed to load|ERR_/.test(message.text())) say(`wrong ${message.text()}`); });
  await page.goto(url);
  let shown = '';
  let stood = '';
  const timer = setInterval(async () => {
    const headline = await page.textContent('h1').catch(() => shown);
    if (headline === shown || headline.startsWith('Connecting')) return;
    shown = headline;
    const now = await places(page);
    if (stood && now !== stood) say(`wrong nodes moved: ${stood} -> ${now}`);
    stood = now;
    say(`headline ${headline}`);
  }, 50);
  const commands = {
    look: name => look(browser, url, `${repository}/.build/page/${name}`),
    use: () => use(browser, url),
    fill: () => fill(browser, url),
    samples: () => checkSamples(browser, url),
    see: argument => waitForText(page, argument, true),
    miss: argument => waitForText(page, argument, false),
    click: label => page.click(`button:text-is("${label}")`).then(() => []),
  };
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [, command, argument] = line.match(/^(\w+) ?(.*)$/);
    const wrong = await commands[command](argument);
    say(wrong.length ? `wrong ${wrong.join('; ')}` : 'done');
  }
  clearInterval(timer);
  await browser.close();
}

// Standard input would keep the program alive.
main(process.argv.slice(2)).then(() => process.exit(0), error => { say(`wrong ${error}`); process.exit(1); });
