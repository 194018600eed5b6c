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


class GeventWaiter:
    """Waits for another thread while other greenlets run. It needs no file descriptor."""

    def __init__(self) -> None:
        self._loop = importlib.import_module("gevent").get_hub().loop
        self._done = importlib.import_module("gevent.event").Event()

    def wake(self) -> None:
        self._loop.run_callback_threadsafe(self._done.set)

    def wait(self) -> None:
        with self._loop.async_() as pending:
            pending.start(lambda: None)  # Without a watcher, the hub would take this wait for a deadlock.
            try:
                self._done.wait()
            finally:
                pending.stop()


class EventletWaiter:
    """The same for eventlet, whose hub can share only a pipe with a thread."""

    def __init__(self) -> None:
        self._read, self._write = os.pipe()

    def wake(self) -> None:
        with contextlib.suppress(BrokenPipeError):  # The waiter was interrupted.
            original("os", "write")(self._write, b"\0")
        original("os", "close")(self._write)

    def wait(self) -> None:
        try:
            importlib.import_module("eventlet.hubs").trampoline(self._read, read=True)
        finally:
            os.close(self._read)
