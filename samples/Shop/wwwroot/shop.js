// The shop's page. It speaks SignalR's JSON protocol itself, so that the sample needs no download. Use @microsoft/signalr in your own.
const SEPARATOR = '\u001e';
const [INVOCATION, PING] = [1, 6];

const find = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const create = (/** @type {string} */ tag, /** @type {string} */ textContent) => Object.assign(document.createElement(tag), { textContent });

/** @param {string} method @param {string} path */
async function request(method, path) {
  const response = await fetch(path, { method, cache: 'no-store' });
  if (!response.ok) throw new Error(`${method} ${path} returned ${response.status}`);
  return response;
}

async function show() {
  const { user, cart, server } = await (await request('GET', 'visit')).json();
  find('offer').innerHTML = await (await request('GET', 'offer')).text();
  find('server').textContent = server;
  find('user').textContent = user;
  find('login').hidden = user !== null;
  for (const element of document.querySelectorAll('.members')) element.toggleAttribute('hidden', user === null);
  find('cart').replaceChildren();
  for (const { product, count } of cart) {
    const button = create('button', `Add ${product}`);
    button.onclick = () => update(`cart?${new URLSearchParams({ product })}`);
    find('cart').appendChild(create('li', `${count} × ${product} `)).append(button);
  }
}

/** Makes a change, if there is one, and shows the result. @param {string} [change] */
async function update(change) {
  try {
    if (change) await request('POST', change);
    await show();
    find('error').textContent = '';
  } catch (error) {
    find('error').textContent = `${error}`;
  }
}

function connect() {
  const socket = new WebSocket(new URL('hub', location.href.replace(/^http/, 'ws')));
  const send = (/** @type {object} */ message) => socket.send(JSON.stringify(message) + SEPARATOR);
  // After a power loss nothing closes the connection, until the address's new owner rejects a ping.
  const pings = setInterval(() => socket.readyState === WebSocket.OPEN && send({ type: PING }), 1000);
  socket.onopen = () => send({ protocol: 'json', version: 1 });
  socket.onmessage = ({ data }) => {
    for (const record of data.split(SEPARATOR).slice(0, -1)) {
      const message = JSON.parse(record);
      if (message.type === INVOCATION) find('messages').append(create('li', message.arguments.join(': ')));
      if (record !== '{}') continue;   // The handshake's answer is empty.
      find('connection').textContent = 'live';
      update();
    }
  };
  socket.onclose = () => {
    clearInterval(pings);
    find('connection').textContent = 'reconnecting';
    setTimeout(connect, 500);
  };
}

for (const form of document.forms) {
  form.onsubmit = event => {
    event.preventDefault();
    const [{ name, value }] = form.querySelectorAll('input');
    form.reset();
    update(`${form.id}?${new URLSearchParams({ [name]: value })}`);
  };
}
find('logout').onclick = () => update('logout');
find('renew').onclick = () => update('offer');
update();
connect();
