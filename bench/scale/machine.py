"""One node of the benchmark: the processes in a network namespace, their log and their resource usage."""

import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Usage:
    """The processor time and the resident memory of a process."""

    seconds: float
    mebibytes: float
    private_mebibytes: float
    """The part that is not backed by the program's files and libraries."""


def read_usage(pid: int) -> Usage:
    """Returns the usage of a process. Its time includes the children that it has waited for, such as resource agents."""
    process_clock = (~pid << 3) | 2  # as clock_getcpuclockid(3) computes it
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    children = (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
    resident, shared = (int(pages) * os.sysconf("SC_PAGE_SIZE") / 2**20 for pages in Path(f"/proc/{pid}/statm").read_text().split()[1:3])
    return Usage(time.clock_gettime(process_clock) + children, resident, resident - shared)


class Machine:
    def __init__(self, number: int, work: Path) -> None:
        self.number = number
        self.name = f"n{number}"
        self.address = f"10.99.0.{number}"
        self.directory = work / self.name
        self.directory.mkdir()
        self._namespace = f"{os.environ['NAMESPACE_PREFIX']}{number}"
        self._log = self.directory / "log"
        self._log.touch()
        self._log_offset = 0
        self._daemon: subprocess.Popen[bytes] | None = None

    @property
    def daemon(self) -> subprocess.Popen[bytes]:
        if self._daemon is None:
            raise RuntimeError(f"{self.name} has not been started")
        return self._daemon

    def start(self, command: list[str]) -> None:
        with self._log.open("ab") as log:
            self._daemon = subprocess.Popen(["nsenter", f"--net=/run/netns/{self._namespace}", *command], stdout=log, stderr=log)

    def read_new_lines(self) -> list[str]:
        """Returns the complete log lines that have appeared since the last call."""
        with self._log.open("rb") as log:
            log.seek(self._log_offset)
            text = log.read()
        length = text.rfind(b"\n") + 1
        self._log_offset += length
        return text[:length].decode(errors="replace").splitlines()

    def count_sent_datagrams(self) -> int:
        """Counts the UDP sends of the namespace. A batch that the kernel segments counts once."""
        names, values = (line.split() for line in Path(f"/proc/{self.daemon.pid}/net/snmp").read_text().splitlines() if line[:4] == "Udp:")
        return int(values[names.index("OutDatagrams")])

    def list_processes(self) -> Iterator[tuple[int, str]]:
        """Yields the id and the name of every process in the namespace. The benchmark started all of them."""
        for pid in subprocess.check_output(["ip", "netns", "pids", self._namespace], text=True).split():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has just ended
                yield int(pid), Path(f"/proc/{pid}/comm").read_text().strip()

    def kill_daemon(self) -> None:
        if self._daemon is not None:
            self._daemon.kill()

    def kill_all_processes(self) -> None:
        while processes := list(self.list_processes()):
            for pid, _ in processes:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        if self._daemon is not None:
            self._daemon.wait()
