"""Configures and starts each compared system, and reads its views from its log."""

import base64
import os
import re
import subprocess
from abc import ABC, abstractmethod
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from machine import Machine


@dataclass(frozen=True)
class View:
    installed_at: float
    member_count: int


class System(ABC):
    process_names: tuple[str, ...]
    """The prefixes of the process names whose idle usage is reported."""

    @abstractmethod
    def get_command(self, machine: Machine) -> list[str]: ...

    @abstractmethod
    def parse_view(self, line: str) -> View | None: ...

    def are_resources_running(self) -> bool:
        return True

    def list_resource_starts(self) -> list[tuple[str, str]]:
        """Returns the resource and the node of each start so far, oldest first."""
        return []


def write_secret(path: Path, content: bytes) -> None:
    path.touch(mode=0o600)
    path.write_bytes(content)


def require_program(path: str, remedy: str) -> str:
    if not os.access(path, os.X_OK):
        raise SystemExit(f"{path} is missing: {remedy}")
    return path


class Membership(System):
    """Native daemons. Each node has one process resource, which appends a line to a file whenever it starts."""

    process_names = ("membershipd", "membership-keep")

    def __init__(self, work: Path, machines: list[Machine], timing: str) -> None:
        native = Path(__file__).parents[2] / ".build/native/membershipd/membershipd"
        self._program = require_program(os.environ.get("MEMBERSHIPD", str(native)), "run packaging/debian/build.sh --programs")
        self._configuration = work / "membership.yaml"
        self._starts = work / "starts"
        self._starts.touch()
        self._resource_count = len(machines)
        write_secret(work / "key", b"1 active " + base64.b64encode(os.urandom(32)) + b"\n")
        command = f"[/bin/sh, -c, 'echo $MEMBERSHIP_RESOURCE $MEMBERSHIP_NODE >> {self._starts}; exec sleep infinity']"
        lines = ["cluster: bench", "key_file: key", f"timing: {timing}", "quorum: { mode: majority }", "nodes:"]
        lines += [f"  - {{ name: {each.name}, id: {each.number}, links: ['{each.address}:5405'] }}" for each in machines]
        lines += ["resources:"]
        lines += [f"  - {{ name: r{each.number}, type: process, command: {command}, prefer: [{each.name}] }}" for each in machines]
        self._configuration.write_text("\n".join(lines) + "\n")

    def get_command(self, machine: Machine) -> list[str]:
        paths = [f"--{option}={machine.directory / option}" for option in ("state-dir", "keeper-dir", "socket")]
        return ["env", "MEMBERSHIP_NO_WATCHDOG=1", self._program, f"--config={self._configuration}", f"--node={machine.name}", *paths]

    def parse_view(self, line: str) -> View | None:
        match = re.match(r"(\S+Z) .* view regular \S+ members=\(([\d,]+)\)", line)
        return View(datetime.fromisoformat(match[1]).timestamp(), match[2].count(",") + 1) if match else None

    def are_resources_running(self) -> bool:
        return len(dict(self.list_resource_starts())) == self._resource_count

    def list_resource_starts(self) -> list[tuple[str, str]]:
        return re.findall(r"(\S+) (\S+)\n", self._starts.read_text())


class Corosync(System):
    """corosync with its default timeouts and with encryption. Real-time scheduling is off, because the nodes share the cores."""

    process_names: tuple[str, ...] = ("corosync",)
    _boot_script = "true"

    def __init__(self, work: Path, machines: list[Machine]) -> None:
        require_program("/usr/sbin/corosync", "install the Debian package corosync")
        self._configuration = work / "corosync.conf"
        write_secret(work / "authkey", os.urandom(256))
        nodes = "".join(f"node {{\nname: {each.name}\nnodeid: {each.number}\nring0_addr: {each.address}\n}}\n" for each in machines)
        sections = {
            "totem": f"version: 2\ncluster_name: bench\ncrypto_cipher: aes256\ncrypto_hash: sha256\nkeyfile: {work}/authkey",
            "nodelist": nodes,
            "quorum": "provider: corosync_votequorum",
            "system": "sched_rr: no\nmove_to_root_cgroup: no",
            "logging": "to_stderr: yes\nto_syslog: no\ntimestamp: hires",
        }
        self._configuration.write_text("".join(f"{name} {{\n{body}\n}}\n" for name, body in sections.items()))

    def get_command(self, machine: Machine) -> list[str]:
        script = f"""
            for directory in /run /dev/shm /var/lib/corosync /var/log; do mount -t tmpfs tmpfs $directory; done
            hostname {machine.name}
            {self._boot_script}
            TZ=UTC exec corosync -f -c '{self._configuration}'"""
        return ["unshare", "--mount", "--uts", "sh", "-ec", script]

    def parse_view(self, line: str) -> View | None:
        match = re.match(r"(\w+ +\d+ [\d:.]+) .*\[QUORUM\] Members\[(\d+)\]: \d", line)
        if not match:
            return None
        stamp = datetime.strptime(f"{datetime.now(UTC).year} {match[1]} Z", "%Y %b %d %H:%M:%S.%f %z")
        return View(stamp.timestamp(), int(match[2]))


class Pacemaker(Corosync):
    """corosync and Pacemaker without fencing. Each node has one Dummy resource, which is monitored every 10 s."""

    process_names = ("corosync", "pacemaker")
    _boot_script = """
        mount -t tmpfs tmpfs /var/lib/pacemaker
        install -d -o hacluster -g haclient /run/crm /var/log/pacemaker /var/lib/pacemaker/cib /var/lib/pacemaker/pengine
        PCMK_logfacility=none PCMK_cluster_type=corosync pacemakerd &"""

    def __init__(self, work: Path, machines: list[Machine]) -> None:
        super().__init__(work, machines)
        require_program("/usr/sbin/crm_mon", "install the Debian packages pacemaker and pacemaker-cli-utils")
        self._machines = machines

    def are_resources_running(self) -> bool:
        status = self._run("crm_mon --one-shot --inactive")
        if "partition with quorum" in status and "Dummy" not in status:
            resources = "".join(
                f'<primitive id="r{each.number}" class="ocf" provider="pacemaker" type="Dummy">'
                f'<operations><op id="monitor{each.number}" name="monitor" interval="10s"/></operations></primitive>'
                for each in self._machines
            )
            self._run("crm_attribute --name stonith-enabled --update false")
            self._run(f"cibadmin --replace --scope resources --xml-text '<resources>{resources}</resources>'")
        return status.count("Started") == len(self._machines)

    def _run(self, script: str) -> str:
        """Returns the output of a tool. The tools fail until Pacemaker is ready, so the caller tries again."""
        command = ["nsenter", f"--target={self._machines[0].daemon.pid}", "--mount", "--net", "--uts", "sh", "-c", script]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout
