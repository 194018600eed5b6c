"""The thread that does all of the package's work, and the ways in which applications wait for it.

Connections, leases and queues belong to one event loop on one operating system thread. Application threads only post to that loop and
read plain attributes. They hold no lock that it needs, so no interrupt, blocked event loop or busy greenlet can delay a loss signal.
"""

import _thread
import asyncio
import contextlib
import logging
import os
import signal
import socket
import sys
import weakref
from collections.abc import Callable, Coroutine
from typing import Any, Generic, TypeVar

from . import _green
from ._errors import ClosedError
from ._selector import PollSelector

Result = TypeVar("Result")
Work = Callable[[], Coroutine[Any, Any, Result]]

_log = logging.getLogger("membership_client")
_engines: dict[int, "Engine"] = {}  # By process id. Those of a parent process stay, so that nothing of theirs is finalized.


class Engine:
    """The event loop of one process."""

    def __init__(self) -> None:
        self.process = os.getpid()
        self.sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self._tasks: set[asyncio.Task[Any]] = set()
        self.loop = asyncio.SelectorEventLoop(PollSelector() if sys.platform == "linux" else None)
        self.loop.set_debug(False)

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a fork of the engine's, in which its thread does not exist."""
        return os.getpid() != self.process

    def check_owned(self) -> None:
        if self.is_inherited:
            raise ClosedError("this object belongs to the parent process: create a new one after fork()")

    def post(self, action: Callable[..., object], *arguments: object) -> None:
        """Runs an action on the engine, after all that were posted before it."""
        if not self.is_inherited:
            self.loop.call_soon_threadsafe(action, *arguments)

    def start(self, work: Coroutine[Any, Any, Result]) -> "asyncio.Task[Result]":
        """Starts a task. Only the engine's thread may call this."""
        task = self.loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def call(self, work: Work[Result], discard: Callable[[Result], object] | None = None) -> Result:
        """Runs work on the engine and blocks until it ends. After an interrupt, the work is cancelled or its result is discarded."""
        self.check_owned()
        waiter = _create_waiter()
        job = _Job(self, work, waiter.wake, discard)
        try:
            self.post(job.start)
            waiter.wait()
            return job.get_result()
        except BaseException:
            self.post(job.abandon)
            raise

    async def call_async(self, work: Work[Result], discard: Callable[[Result], object] | None = None) -> Result:
        """Like `call`, for a task of the application's event loop."""
        self.check_owned()
        done = asyncio.Event()
        job = _Job(self, work, call_in_current_loop(done.set), discard)
        try:
            self.post(job.start)
            await done.wait()
            return job.get_result()
        except BaseException:
            self.post(job.abandon)
            raise

    async def run_blocking(self, work: Callable[[], Result]) -> Result:
        """Runs a call that can block, such as a name lookup, on a thread of its own."""
        outcome: list[Result | Exception] = []
        done = asyncio.Event()

        def run() -> None:
            try:
                outcome.append(work())
            except Exception as error:
                outcome.append(error)
            self.post(done.set)

        start_thread(run)
        await done.wait()
        if isinstance(outcome[0], Exception):
            raise outcome[0]
        return outcome[0]

    def run(self) -> None:
        if hasattr(signal, "pthread_sigmask"):  # A signal must wake the main thread, which runs its handler.
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM, signal.SIGALRM, signal.SIGUSR1, signal.SIGUSR2})
        self.loop.run_forever()

    def disown(self) -> None:
        """Closes a child's copies of the connections. They would hide the parent's death from the daemon."""
        self.loop.set_exception_handler(lambda *_: None)  # The parent's tasks never end here.
        with open(os.devnull, "rb") as null:
            for descriptor in {each.fileno() for each in self.sockets} - {-1}:
                os.dup2(null.fileno(), descriptor, inheritable=False)  # The number stays taken until its owner is collected.
        self.sockets.clear()


class _Job(Generic[Result]):
    def __init__(self, engine: Engine, work: Work[Result], wake: Callable[[], object], discard: Callable[[Result], object] | None) -> None:
        self._engine = engine
        self._work = work
        self._wake = wake
        self._discard = discard
        self._task: asyncio.Task[Result] | None = None
        self._results: list[Result] = []
        self._error: BaseException | None = None
        self._is_abandoned = False

    def start(self) -> None:
        self._task = self._engine.start(self._work())
        self._task.add_done_callback(self._finish)

    def get_result(self) -> Result:
        if self._error:
            raise self._error
        return self._results[0]

    def abandon(self) -> None:
        self._is_abandoned = True
        if self._task:
            self._task.cancel()
        self._discard_result()

    def _finish(self, task: "asyncio.Task[Result]") -> None:
        # The task must be freed on the engine. Freeing it runs a weak reference's callback, in which Python would discard an interrupt.
        self._task = None
        try:
            self._results.append(task.result())
        except (Exception, asyncio.CancelledError) as error:
            self._error = error.with_traceback(error.__traceback__.tb_next if error.__traceback__ else None)  # This frame holds the task.
        self._discard_result()
        self._wake()

    def _discard_result(self) -> None:
        if self._is_abandoned and self._results and self._discard:
            self._discard(self._results.pop())


class _ThreadWaiter:
    def __init__(self) -> None:
        self._pending = _thread.allocate_lock()
        self._pending.acquire()

    def wake(self) -> None:
        self._pending.release()

    def wait(self) -> None:
        self._pending.acquire()


def _create_waiter() -> _green.GeventWaiter | _green.EventletWaiter | _ThreadWaiter:
    match _green.find_library():
        case "gevent":
            return _green.GeventWaiter()
        case "eventlet":
            return _green.EventletWaiter()
        case _:
            return _ThreadWaiter()


def get_engine() -> Engine:
    """Returns the engine of this process, and starts it on first use."""
    if engine := _engines.get(os.getpid()):
        return engine
    engine = Engine()
    start_thread(engine.run)
    if (winner := _engines.setdefault(engine.process, engine)) is not engine:
        engine.post(engine.loop.stop)
    return winner


def start_thread(work: Callable[[], object]) -> None:
    """Starts an operating system thread, also where threads have been replaced by greenlets."""
    _green.original("_thread", "start_new_thread")(work, ())


def log(level: int, message: str) -> None:
    """Logs on another thread, because a handler may block."""
    start_thread(lambda: _log.log(level, message))


def call_in_current_loop(callback: Callable[[], object]) -> Callable[[], None]:
    """Returns a function with which any thread can run the callback on the caller's event loop."""
    loop = asyncio.get_running_loop()

    def post() -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed, so nobody waits.
            loop.call_soon_threadsafe(callback)

    return post


def _disown_engines() -> None:
    for engine in _engines.values():
        engine.disown()
    if reused := _engines.pop(os.getpid(), None):  # An ancestor that has exited had this process id.
        reused.process = -reused.process
        _engines[reused.process] = reused


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_engines)
