"""Support for gevent and eventlet, which replace the standard library's blocking calls with cooperative ones."""

import contextlib
import importlib
import os
import sys
from typing import Any


def find_library() -> str | None:
    """Returns the library that has patched this process. It may do so at any time, as gunicorn does after loading the application."""
    if (gevent := sys.modules.get("gevent.monkey")) and gevent.is_module_patched("socket"):
        return "gevent"
    if (eventlet := sys.modules.get("eventlet.patcher")) and eventlet.is_monkey_patched("socket"):
        return "eventlet"
    return None


def original(module: str, name: str) -> Any:
    """Returns a member of the standard library as it was before any patch."""
    match find_library():
        case "gevent":
            return sys.modules["gevent.monkey"].get_original(module, name)
        case "eventlet":
            return getattr(sys.modules["eventlet.patcher"].original(module), name)
        case _:
            return getattr(sys.modules[module], name)


class Waiter:
    """Waits for another thread while other greenlets run. A pipe is something that any hub can safely share with a thread."""

    def __init__(self, library: str) -> None:
        self._library = library
        self._read, self._write = os.pipe()

    def wake(self) -> None:
        with contextlib.suppress(BrokenPipeError):  # The waiter was interrupted.
            original("os", "write")(self._write, b"\0")
        original("os", "close")(self._write)

    def wait(self) -> None:
        try:
            if self._library == "gevent":
                importlib.import_module("gevent.socket").wait_read(self._read)
            else:
                importlib.import_module("eventlet.hubs").trampoline(self._read, read=True)
        finally:
            os.close(self._read)
