"""Real daemons on loopback addresses, and waits with a limit."""

import base64
import os
import random
import subprocess
import tempfile
import threading
import time
from concurrent.futures import Future
from pathlib import Path

from membership_client import Client, Tls

ROOT = Path(__file__).resolve().parents[3]
DAEMON = os.environ.get("MEMBERSHIPD", ROOT / ".build/current/membershipd/membershipd")
MBR = os.environ.get("MBR", ROOT / ".build/current/mbr/mbr")
LIMIT = 30


def eventually(condition):
    deadline = time.monotonic() + LIMIT
    while not (result := condition()):
        assert time.monotonic() < deadline, f"the condition did not hold within {LIMIT} s"
        time.sleep(0.01)
    return result


def background(work):
    future = Future()

    def target():
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=target, daemon=True).start()
    return future


def first(items, condition=lambda _: True):
    return background(lambda: next(item for item in items if condition(item))).result(LIMIT)


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=4 * LIMIT, **options)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def start_daemon(log, *arguments, **options):
    """Starts a daemon that cannot outlive the tests."""
    with open(log, "a") as output:
        return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", DAEMON, *arguments], stdout=output, stderr=output, **options)


class Cluster:
    """Three daemons that also listen with mutual TLS. The certificate `app` has that role, and `reader` may only read."""

    NODES = (1, 2, 3)

    def __init__(self):
        self._directory = tempfile.TemporaryDirectory(prefix="membership-python-")
        self.folder = Path(self._directory.name)
        self.daemons = {}
        self._network = f"127.78.{random.randrange(256)}"
        nodes = "".join(f'  - {{ name: n{node}, id: {node}, links: ["{self._network}.{node}:17800"] }}\n' for node in self.NODES)
        api = f'api:\n  tcp: "{self._network}.0/24:17801"\n  roles: {{ app: ["cert:app"], read: ["cert:reader"] }}\n'
        timing = "lan" if os.environ.get("MEMBERSHIP_TEST_DEPTH") == "system" else "wan"  # only the fault tests wait for leases
        self._write("membership.yaml", f"cluster: python\nkey_file: cluster.key\ntiming: {timing}\nnodes:\n{nodes}{api}")
        self._write("cluster.key", f"1 active {base64.b64encode(os.urandom(32)).decode()}\n")
        names = [word for node in self.NODES for word in ("--san", f"{self._network}.{node}")]
        for arguments in ["init"], ["issue", "node", "--node", *names], ["issue", "app"], ["issue", "reader"]:
            run(MBR, "ca", *arguments, "--dir", self.folder / "tls")

    def socket(self, node):
        return str(self.folder / f"n{node}.sock")

    def url(self, node):
        return f"https://{self._network}.{node}:17801"

    def tls(self, name="app"):
        return Tls(*(self.folder / "tls" / file for file in ("ca.pem", f"{name}.pem", f"{name}.key")))

    def start(self):
        """Starts the daemons that are not running, and waits until all are members."""
        for node in self.NODES:
            if node not in self.daemons or self.daemons[node].poll() is not None:
                state = self.folder / f"state{node}"
                state.mkdir(mode=0o700, exist_ok=True)
                options = ["--config", self.folder / "membership.yaml", "--node", f"n{node}", "--state-dir", state]
                self.daemons[node] = start_daemon(self.folder / "log", *options, "--socket", self.socket(node))
        for node in self.NODES:
            with Client(self.socket(node), connect_timeout=LIMIT) as client:
                first(client.watch_quorum(), lambda quorum: quorum.quorate and len(quorum.view.members) == len(self.NODES))

    def stop(self, node, signal):
        self.daemons[node].send_signal(signal)
        self.daemons[node].wait(LIMIT)

    def close(self):
        for daemon in self.daemons.values():
            daemon.kill()
            daemon.wait()
        log = (self.folder / "log").read_text()
        self._directory.cleanup()
        assert "   at " not in log and all(daemon.returncode <= 0 for daemon in self.daemons.values()), log

    def _write(self, name, text):
        (self.folder / name).touch(mode=0o600)
        (self.folder / name).write_text(text)
