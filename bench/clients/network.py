"""Three servers and a client host in network namespaces, joined by a bridge that can drop their packets."""

import contextlib
import os
import subprocess
from pathlib import Path

NODES = (1, 2, 3)
CLIENT = 200


def address(host: int) -> str:
    return f"10.77.0.{host}"


class Network:
    """The namespaces and the processes end with `cleanup`. Each process logs to a file in `folder`."""

    def __init__(self, cleanup: contextlib.ExitStack, folder: Path) -> None:
        self.folder = folder
        self._cleanup = cleanup
        self._switch = self._add_namespace(0)
        _ip(f"-n {self._switch} link add br0 up type bridge forward_delay 0")
        for host in (*NODES, CLIENT):
            name = self._add_namespace(host)
            _ip(f"link add eth0 netns {name} type veth peer name p{host} netns {self._switch}")
            _ip(f"-n {self._switch} link set p{host} master br0 up")
            _ip(f"-n {name} address add {address(host)}/24 dev eth0")
            _ip(f"-n {name} link set eth0 up")
        self._filter("add table bridge lab; add chain bridge lab faults { type filter hook forward priority 0; }")

    def start(self, host: int, name: str, command: list[str]) -> subprocess.Popen[str]:
        """Starts a process. On the client host, its standard output is a pipe."""
        with open(self.folder / f"{name}.log", "a") as log:
            output = subprocess.PIPE if host == CLIENT else log
            command = ["ip", "netns", "exec", _namespace(host), *command]
            process = subprocess.Popen(command, stdout=output, stderr=log, text=True, cwd=self.folder)
        self._cleanup.callback(process.wait)
        self._cleanup.callback(process.kill)
        return process

    def cut(self, node: int, *others: int) -> None:
        for other in others:
            for source, target in (node, other), (other, node):
                self._filter(f"add rule bridge lab faults ether type ip iifname p{source} oifname p{target} drop")

    def heal(self) -> None:
        self._filter("flush chain bridge lab faults")

    def _add_namespace(self, host: int) -> str:
        name = _namespace(host)
        _ip(f"netns add {name}")
        self._cleanup.callback(_ip, f"netns delete {name}")
        _ip(f"-n {name} link set lo up")
        return name

    def _filter(self, rules: str) -> None:
        subprocess.run(["ip", "netns", "exec", self._switch, "nft", rules], check=True)


def succeeds(host: int, *command: str) -> bool:
    return subprocess.run(["ip", "netns", "exec", _namespace(host), *command], capture_output=True, check=False).returncode == 0


def _namespace(host: int) -> str:
    return f"clients{os.getpid()}-{host}"


def _ip(arguments: str) -> None:
    subprocess.run(["ip", *arguments.split()], check=True)
