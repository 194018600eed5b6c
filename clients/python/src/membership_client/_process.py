"""Who is behind a client."""

import os
import socket
import sys
from dataclasses import dataclass

from . import _wire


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
