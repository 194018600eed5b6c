"""The client's side of LockService.Hold: all locks of a client, under one lease.

Invariant: a lock counts as held only while the lease has been valid without a gap since the lock was handed to the application.
Every decision therefore reads the clock first, and an expired session is never revived.
"""

import copy
import itertools
import logging
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from . import _wire
from ._deadline import Deadline
from ._errors import ClosedError, LockLostError, MembershipError, TimedOutError, UnavailableError
from ._lease import Lease
from ._transport import Stream, Transport

_ELECTION_PREFIX = 0xE1EC70 << 40  # See LockAcquire.request in locks.proto.
_RECONNECT_SECONDS = 0.02
_RECLAIM_SECONDS = 0.1

_Call = Stream[_wire.HoldResponse]
_log = logging.getLogger("membership_client")


@dataclass(eq=False)
class LockEntry:
    """One request, from its submission to its release. Guarded by the session."""

    request: _wire.LockAcquire
    grant: _wire.LockGranted | None = None
    granted_at: float = 0
    refusal: _wire.LockRefused | None = None
    written: bytes | None = None
    is_released: bool = False
    answered: threading.Event = field(default_factory=threading.Event)
    lost: threading.Event = field(default_factory=threading.Event)
    callbacks: list[Callable[[], object]] = field(default_factory=list)


@dataclass
class _Restart:
    """A restart of the daemon, from its restart lease until the next daemon's first ordinary lease."""

    covered: list[LockEntry]
    is_reclaimed: bool = False  # The daemon of the current call has reported all locks.


class LockSession:
    """One thread renews and times the lease, and one per call reads the responses. Neither runs application code."""

    def __init__(self, transport: Transport) -> None:
        self.failure: MembershipError | None = None  # Set when the session has ended.
        self._transport = transport
        self._moves = len(transport.endpoints) > 1
        self._changed = threading.Condition()
        self._lease = Lease()
        self._numbers = itertools.count(1)
        self._waiting: dict[int, LockEntry] = {}
        self._held: dict[int, LockEntry] = {}
        self._rejected_writes: set[int] = set()
        self._warned: set[str] = set()
        self._name = ""  # The name under which another call can resume the session.
        self._calls: set[_Call] = set()  # During a move, the previous call stays open so that its daemon waits.
        self._current: _Call | None = None
        self._is_connecting = False
        self._resumed: set[int] | None = None  # During a move: the locks that the new daemon has confirmed.
        self._restart: _Restart | None = None
        self._connect()
        self._start(self._keep_lease)

    def acquire(self, request: _wire.LockAcquire, deadline: Deadline, *, election: bool) -> LockEntry | None:
        """Returns None if the lock is not available in time. Raises `failure` if the session ends first."""
        entry = LockEntry(copy.deepcopy(request))
        try:
            with self._changed:
                if self.failure:
                    raise self.failure
                entry.request.request = number = next(self._numbers) | (_ELECTION_PREFIX if election else 0)
                self._waiting[number] = entry
                self._send(_wire.HoldRequest(acquire=entry.request))
                self._changed.notify_all()
            entry.answered.wait(deadline.remaining)
            with self._changed:
                self._check_lease()
                if self.failure:
                    raise self.failure
                if number in self._held:
                    return entry
                self.release(entry)
        except BaseException:
            self.release(entry)  # Includes KeyboardInterrupt: an abandoned request would be granted and renewed forever.
            raise
        if entry.refusal is None and request.no_wait:
            raise TimedOutError(f"lock {request.name!r}: no response within {self._transport.call_timeout} s")
        if entry.refusal is None or entry.refusal.reason == _wire.LOCK_REFUSAL_BUSY:
            return None
        message = f"lock {request.name!r}: {entry.refusal.message}"
        if entry.refusal.reason == _wire.LOCK_REFUSAL_NOT_QUORATE:
            raise UnavailableError(message, "NOT_QUORATE")
        raise MembershipError(message)

    def release(self, entry: LockEntry) -> None:
        if self._transport.is_inherited:
            return
        number = entry.request.request
        with self._changed:
            self._check_lease()
            if self._held.pop(number, None) or self._waiting.pop(number, None):
                entry.is_released = True
                if number in self._rejected_writes:
                    self._send_value(entry)
                self._send_release(number)

    def write(self, entry: LockEntry, value: bytes) -> None:
        with self._changed:
            entry.written = value
            self._send_value(entry)

    def remaining(self, entry: LockEntry) -> float:
        if self._transport.is_inherited:
            return 0
        with self._changed:
            remaining = self._lease.remaining
            self._check_lease()
            if self._restart:  # A restart lease ends early when the daemon returns, so the application must not plan with it.
                remaining = min(remaining, self._lease.duration)
            return remaining if entry.request.request in self._held else 0

    def add_callback(self, entry: LockEntry, callback: Callable[[], object]) -> None:
        with self._changed:
            if entry.lost.is_set():
                _start_callback(callback)
            else:
                entry.callbacks.append(callback)

    def close(self) -> None:
        closed = ClosedError("the client is closed")
        with self._changed:
            if self._restart and self._restart.covered and not self._held:
                # Unless the next daemon learns of the releases, the locks stay reserved for the whole restart lease.
                self._changed.wait_for(lambda: self.failure or not self._restart, self._transport.call_timeout)
            # A graceful end frees all locks at once, which is safe only if no thread can still be working under one.
            if self._current and not self._held and not self.failure:
                self.failure = closed
                self._current.finish()
                self._changed.wait_for(lambda: self._current is None, self._transport.call_timeout)
            self._end(closed)
            self._changed.wait_for(lambda: not self._calls, self._transport.call_timeout)

    def _end(self, failure: MembershipError) -> None:
        self.failure = self.failure or failure
        held, waiting, self._held, self._waiting = self._held.values(), self._waiting.values(), {}, {}
        for entry in held:
            entry.lost.set()
        for entry in waiting:
            entry.answered.set()
        for call in self._calls:
            call.cancel()
        self._changed.notify_all()
        for entry in held:
            for callback in entry.callbacks:
                _start_callback(callback)

    def _check_lease(self) -> None:
        if (self._held or self._restart) and self._lease.remaining == 0:
            self._end(LockLostError("the lease expired without a renewal"))

    def _start(self, work: Callable[[], None]) -> None:
        def run() -> None:
            try:
                work()
            except Exception as error:
                with self._changed:
                    self._end(MembershipError(f"the lock client failed with {error!r}"))
                raise

        threading.Thread(target=run, name="membership locks", daemon=True).start()

    def _keep_lease(self) -> None:
        with self._changed:
            while not self.failure:
                if not (self._held or self._waiting or self._restart):
                    self._changed.wait()
                    continue
                if self._lease.until_renewal == 0:
                    self._renew()
                    if self._held and self._lease.is_half_over:
                        self._move()
                pause = self._lease.until_renewal
                self._changed.wait(min(pause, self._lease.remaining) if self._held else pause)
                self._check_lease()

    def _renew(self) -> None:
        ask = _wire.LockAsk(sent=self._lease.ask(), moves=self._moves, reclaims=not self._moves)
        if self._current and (self._resumed is None or (self._restart and self._restart.is_reclaimed)):
            self._current.send(_wire.HoldRequest(ask=ask))

    def _send(self, request: _wire.HoldRequest) -> None:
        """Drops the request while no daemon serves the session. `_synchronize` makes up for that."""
        if self._current and self._resumed is None:
            self._current.send(request)

    def _send_release(self, number: int) -> None:
        self._send(_wire.HoldRequest(release=_wire.LockRelease(request=number)))

    def _send_value(self, entry: LockEntry) -> None:
        self._rejected_writes.discard(entry.request.request)
        if entry.written is not None:
            self._send(_wire.HoldRequest(write=_wire.LockWrite(request=entry.request.request, value=entry.written)))

    def _move(self) -> None:
        """Opens a call to the next daemon. The current one serves the session until that daemon responds."""
        if self._moves and self._current and self._resumed is None and not self._is_connecting:
            self._connect()

    def _connect(self, delay: float = 0) -> None:
        if self._current:
            self._transport.skip(self._current.endpoint)
        self._is_connecting = True
        self._start(lambda: self._read_call(delay))

    def _read_call(self, delay: float) -> None:
        time.sleep(delay)
        call, name = None, ""
        try:
            with Stream(self._transport, "LockService/Hold", _wire.HoldResponse) as call:
                with self._changed:
                    self._calls.add(call)
                    if self.failure:
                        call.cancel()
                name = call.receive().opened.session
                with self._changed:
                    self._switch_to(call, name)
                for response in call:
                    with self._changed:
                        self._check_lease()
                        if call is self._current and not self.failure:
                            self._handle(response, name)
        except MembershipError as error:
            with self._changed:
                self._on_call_ended(call, error, was_opened=bool(name))

    def _switch_to(self, call: _Call, name: str) -> None:
        self._is_connecting = False
        if self.failure:
            return
        self._current = call
        if not self._name:
            self._synchronize(name, set())
            return
        self._resumed = set()
        for entry in self._waiting.values():
            entry.grant = None
        call.send(_wire.HoldRequest(resume=_wire.LockResume(session=self._name, reclaims=self._restart is not None)))

    def _on_call_ended(self, call: _Call | None, error: MembershipError, *, was_opened: bool) -> None:
        if call:
            self._calls.discard(call)
        self._changed.notify_all()
        if not was_opened:
            self._is_connecting = False
        elif call is self._current:
            self._current = None
        else:
            return
        if self.failure:
            return
        if self._restart:
            self._restart.is_reclaimed = False
            self._connect(_RECLAIM_SECONDS)
        elif not self._current and not (self._held and self._moves and isinstance(error, UnavailableError)):
            self._end(error)
        elif not self._is_connecting:
            self._connect(_RECONNECT_SECONDS)

    def _synchronize(self, name: str, confirmed: set[int]) -> None:
        """Brings a new call up to date with everything that happened while no daemon served the session."""
        if not self._held.keys() <= confirmed:
            self._end(LockLostError("the daemon did not find the session's locks after a reconnection"))
            return
        self._name, self._resumed = name, None
        if restart := self._restart:
            self._restart = None
            self._send(_wire.HoldRequest(end_restart_lease=_wire.LockEndRestartLease()))
            for entry in restart.covered:
                if entry.is_released and entry.request.request in confirmed:
                    self._send_value(entry)
        self._renew()
        for number in confirmed - self._held.keys() - self._waiting.keys():
            self._send_release(number)
        for number, entry in self._waiting.items():
            if number not in confirmed:
                self._send(_wire.HoldRequest(acquire=entry.request))
        for entry in self._held.values():
            self._send_value(entry)
        for call in self._calls - {self._current}:
            call.cancel()

    def _handle(self, response: _wire.HoldResponse, name: str) -> None:
        match response.WhichOneof("message"):
            case "restarting" if not self._restart:
                self._restart = _Restart(list(self._held.values()))
                self._lease.extend_for_restart(response.restarting)
                self._changed.notify_all()
            case "resumed" if self._restart:
                self._restart.is_reclaimed = True
                self._renew()
            case "time" if self._restart:
                if self._restart.is_reclaimed and self._resumed is not None and self._lease.renew_if_fresh(response.time):
                    self._synchronize(name, self._resumed)
                self._changed.notify_all()
            case "time":
                self._lease.renew(response.time)
                self._check_lease()
                for waiter in list(self._waiting.values()):
                    self._activate(waiter)
                for number in self._rejected_writes & self._held.keys():
                    self._send_value(self._held[number])
                self._changed.notify_all()
            case "granted":
                number = response.granted.request
                if self._resumed is not None:
                    self._resumed.add(number)
                if entry := self._waiting.get(number):
                    entry.grant, entry.granted_at = response.granted, time.monotonic()
                    self._activate(entry)
                elif number not in self._held:
                    self._send_release(number)  # The request was withdrawn, and this daemon may have missed that.
            case "refused":
                if entry := self._waiting.pop(response.refused.request, None):
                    entry.refusal = response.refused
                    entry.answered.set()
                elif response.refused.request in self._held:
                    self._rejected_writes.add(response.refused.request)
            case "resumed" if self._resumed is not None:
                self._synchronize(name, self._resumed)
            case "slot_conflict" if response.slot_conflict.name not in self._warned:
                conflict = response.slot_conflict
                self._warned.add(conflict.name)
                warning = f"Semaphore {conflict.name!r} has {conflict.slots} slots here, but {conflict.other_slots} in another request."
                _start_callback(lambda: _log.warning(warning))  # A log handler may block.
            case "leaving":
                self._move()

    def _activate(self, entry: LockEntry) -> None:
        if entry.grant is not None and self._resumed is None and not self._restart and self._lease.covers(entry.granted_at):
            self._held[entry.request.request] = self._waiting.pop(entry.request.request)
            entry.answered.set()


def _start_callback(callback: Callable[[], object]) -> None:
    threading.Thread(target=callback, name="membership callback", daemon=True).start()
