// A leader election and a process group over plain gRPC. The leader announces itself to the group.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const load = createRequire(import.meta.url);
const grpc = load("@grpc/grpc-js");
const definitions = load("@grpc/proto-loader").loadSync(["membership/v1/locks.proto", "membership/v1/group.proto"], {
  includeDirs: [fileURLToPath(new URL("../../proto", import.meta.url))],
  enums: String,
  longs: String, // Fencing tokens exceed 2^53.
});
const api = grpc.loadPackageDefinition(definitions).membership.v1;

const LEASE_MS = 10_000;
const CALL_MS = 3000;
const STEP_MS = 500;
const NO_CREDITS = 2 ** 32 - 1;

const name = process.argv[2] ?? `process ${process.pid}`;
const daemons = (process.env.MBR_SOCKET ?? "unix:///run/membership/api.sock").split(",").map(connect);
let current = 0;
let isStopping = false;
/** @type {any} */
let group;

/** @param {string} endpoint */
function connect(endpoint) {
  const read = (/** @type {string} */ part) => readFileSync(process.env[`MBR_TLS_${part}`] ?? "");
  const credentials = endpoint.startsWith("https://")
    ? grpc.credentials.createSsl(read("CA"), read("KEY"), read("CERT"))
    : grpc.credentials.createInsecure();
  const options = { "grpc.enable_http_proxy": 0, "grpc.max_reconnect_backoff_ms": 1000 };
  const target = endpoint.replace(/^https?:\/\//, "");
  return { locks: new api.LockService(target, credentials, options), groups: new api.GroupService(target, credentials, options) };
}

/** @param {string} reason */
function leaveDaemon(reason) {
  console.error(reason);
  current = (current + 1) % daemons.length;
  group?.cancel();
}

/**
 * Makes a unary call. After any failure but the loss of the lock, it returns nothing, and the next call goes to another daemon.
 * @param {string} method
 * @param {object} request
 */
async function call(method, request) {
  const { locks } = daemons[current];
  try {
    return await promisify(locks[method]).call(locks, request, { deadline: Date.now() + CALL_MS });
  } catch (error) {
    // The error code is a string in the binary google.rpc.Status.
    const [details] = /** @type {any} */ (error).metadata?.get("grpc-status-details-bin") ?? [];
    if (details?.includes("LOCKS_LOST")) return { isLost: true };
    return leaveDaemon(`${method}: ${error}`);
  }
}

function join() {
  const session = (group = daemons[current].groups.Session());
  session.write({ open: { name: "node", windowBytes: NO_CREDITS, leaseMs: LEASE_MS } });
  session.write({ join: { handle: 1, group: "announcements" } });
  const renewals = setInterval(() => session.write({ credit: {} }), LEASE_MS / 8);
  session.on("data", (/** @type {any} */ response) => {
    for (const { membership, message } of response.events ?? []) {
      if (membership) console.log(`members: ${membership.members.length}`);
      if (message) console.log(`message: ${message.payload}`);
    }
  });
  session.on("error", (/** @type {Error} */ error) => console.error(`group: ${error.message}`));
  session.on("status", () => {
    clearInterval(renewals);
    group = undefined;
    setTimeout(join, STEP_MS);
  });
}

/**
 * Works while the lease is valid. Each lease counts from when its request was sent, and a failed renewal does not shorten it.
 * @param {any} lock
 * @param {number} requestedAt
 */
async function lead({ session, runMs, granted }, requestedAt) {
  let until = requestedAt + runMs;
  console.log(`leading with token ${granted.token}`);
  while (!isStopping && performance.now() < until) {
    // Do one short step of the leader's work here, and pass the token with it.
    group?.write({ send: { handle: 1, payloads: [Buffer.from(`${name} leads`)], withoutReceipts: true } });
    await sleep(STEP_MS);
    const sentAt = performance.now();
    const renewed = await call("ExtendLocks", { session });
    if (renewed?.isLost) break;
    if (renewed) [session, until] = [renewed.session, Math.max(until, sentAt + renewed.runMs)];
  }
  console.log("not leading");
  await call("Unlock", { session });
}

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => (isStopping = true));
join();
while (!isStopping) {
  const requestedAt = performance.now();
  const lock = await call("TryLock", { name: "announcer", leaseMs: LEASE_MS });
  if (lock?.granted) await lead(lock, requestedAt);
  else if (lock?.refused && lock.refused.reason !== "LOCK_REFUSAL_BUSY") leaveDaemon(lock.refused.message);
  await sleep(STEP_MS);
}
process.exit();
