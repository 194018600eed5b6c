"""Who is behind a client."""

import os
import socket
import sys
from dataclasses import dataclass

from . import _wire

_START_TIME_FIELD = 19  # In proc_pid_stat(5), counted from the state, which follows the name in parentheses.


@dataclass(frozen=True)
class Process:
    """The program behind a lock holder, a waiter, a group member or an instance. It describes itself, so this proves nothing."""

    host: str
    pid: int
    program: str
    label: str


def to_process(client: _wire.ClientIdentity) -> Process | None:
    return Process(client.host, client.pid, client.program, client.label) if client.ByteSize() else None


def describe_self(label: str) -> _wire.ClientIdentity:
    folder, program = os.path.split(sys.argv[0] if sys.argv else "")
    if program == "__main__.py":
        program = os.path.basename(folder)
    program = "python" if program in ("", "-", "-c") else program.encode(errors="replace").decode()
    return _wire.ClientIdentity(host=socket.gethostname(), pid=os.getpid(), program=program, label=label)


def read_start_ticks() -> int:
    """Returns the kernel's start time of this process, by which a daemon tells it from a relay. With 0, the client counts as remote."""
    try:
        with open("/proc/self/stat", "rb") as stat:
            return int(stat.read().rpartition(b")")[2].split()[_START_TIME_FIELD])
    except OSError:
        return 0
