#!/usr/bin/python3 -B
"""Fails each of three servers in turn, and prints the longest pause of each activity of two applications, in seconds.

Exits with 1 if an activity does not resume while the fault lasts, or if two leaders overlap. The logs are kept in that case.
"""

import argparse
import contextlib
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from network import CLIENT, NODES, Network
from progress import Progress
from systems import Etcd, Membership

FAULTS = ("silent", "frozen", "isolated", "killed", "restarted")
FAULT_SECONDS_MIN = 3  # An isolated server goes on responding for a moment.
LIMIT_SECONDS = 60


def wait_for_none(list_missing: Callable[[], list[str]]) -> None:
    deadline = time.monotonic() + LIMIT_SECONDS
    while missing := list_missing():
        if time.monotonic() > deadline:
            sys.exit(f"FAILED: still waiting for {', '.join(missing)} after {LIMIT_SECONDS} s")
        time.sleep(0.2)


class Trial:
    def __init__(self, system: Membership | Etcd, network: Network) -> None:
        self._system = system
        self._network = network
        self._servers = {node: network.start(node, f"n{node}", system.server(node)) for node in NODES}
        self._progress = Progress(system.activities)
        wait_for_none(self._list_unready)
        for name, command in system.applications.items():
            self._progress.follow(name, network.start(CLIENT, name, command).stdout or ())

    def run(self, fault: str, node: int) -> None:
        wait_for_none(self._list_unready)
        wait_for_none(self._progress.list_stalled)
        began, leaders = time.monotonic(), self._progress.count_leaders()
        self._inject(fault, node)
        time.sleep(FAULT_SECONDS_MIN)
        wait_for_none(self._progress.list_stalled)
        pauses = ", ".join(f"{activity} {pause:.1f}" for activity, pause in self._progress.measure_pauses(began).items())
        print(f"n{node} {fault}: {pauses}{'; new leader' if self._progress.count_leaders() > leaders else ''}", flush=True)
        if self._progress.have_leaders_overlapped():
            sys.exit("FAILED: two leaders overlapped")
        self._repair(node)

    def _inject(self, fault: str, node: int) -> None:
        server = self._servers[node]
        match fault:
            case "silent":
                self._network.cut(node, CLIENT, *NODES)
            case "isolated":
                self._network.cut(node, *NODES)
            case "frozen":
                server.send_signal(signal.SIGSTOP)
            case "killed":
                server.kill()
            case "restarted":
                server.terminate()
                server.wait(LIMIT_SECONDS)
                self._repair(node)

    def _repair(self, node: int) -> None:
        self._network.heal()
        if self._servers[node].poll() is None:
            self._servers[node].send_signal(signal.SIGCONT)
        else:
            self._servers[node] = self._network.start(node, f"n{node}", self._system.server(node))

    def _list_unready(self) -> list[str]:
        return [f"n{node}" for node in NODES if not self._system.is_ready(node)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", choices=("membership", "etcd"))
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=FAULTS)
    parser.add_argument("--nodes", nargs="+", type=int, choices=NODES, default=NODES)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    os.environ.update(no_proxy="*", NO_PROXY="*")
    folder = Path(tempfile.mkdtemp(prefix="membership-clients-"))
    print(f"logs: {folder}", flush=True)
    with contextlib.ExitStack() as cleanup:
        trial = Trial(Etcd(folder) if options.system == "etcd" else Membership(folder), Network(cleanup, folder))
        for fault in options.faults:
            for node in options.nodes:
                trial.run(fault, node)
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
