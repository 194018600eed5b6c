"""The client's side of LockService.Hold: all locks of a client, under one lease.

Invariant: a lock counts as held only while the lease has been valid without a gap since the lock was handed to the application.
Every decision therefore reads the clock first, and an expired session is never revived.
"""

import asyncio
import contextlib
import copy
import itertools
import logging
import time
from dataclasses import dataclass

from . import _engine, _wire
from ._deadline import Changes, Deadline
from ._errors import ClosedError, LockLostError, MembershipError, TimedOutError, UnavailableError
from ._lease import Lease
from ._lock_entry import LockEntry
from ._transport import Stream, Transport

_ELECTION_PREFIX = 0xE1EC70 << 40  # See LockAcquire.request in locks.proto.
_RECONNECT_SECONDS = 0.02
_RECLAIM_SECONDS = 0.1
_SILENCE_SECONDS = 2  # A client with several daemons then tries the next.
_COVERAGE_SECONDS = 2  # A grant waits this long for the chosen lease, and is then used under the ordinary one.
_GIVE_UP_SECONDS = 1  # The time for work to stop after a loss, before the chosen lease is ended early.
_END_LEASE_SECONDS = 1  # How long a closing client waits for the daemons to end its chosen lease.
_LISTED_LOCKS_MAX = 1001  # One more than a daemon can restore, so that it refuses an incomplete list.

_Call = Stream[_wire.HoldResponse]


@dataclass
class _Reclaim:
    """The time under a long lease, from the loss of a daemon until the next one's first ordinary lease."""

    covered: list[LockEntry]
    is_chosen: bool = False  # Otherwise the lease is the daemon's restart lease.
    is_reclaimed: bool = False  # The daemon of the current call has reported all locks.


class LockSession:
    """Runs on the engine. Other threads may call only `remaining` and `release`."""

    def __init__(self, transport: Transport, hello: _wire.LockHello) -> None:
        self.failure: MembershipError | None = None  # Set when the session has ended.
        self.engine = transport.engine
        self.transport = transport
        self._hello = hello
        self._moves = len(transport.endpoints) > 1
        self._changes = Changes()
        self._lease = Lease()
        self._has_expired = False  # Some thread has seen the lease expired.
        self._timer: asyncio.TimerHandle | None = None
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
        self._reclaim: _Reclaim | None = None
        self._connect()

    async def acquire(self, request: _wire.LockAcquire, deadline: Deadline, *, election: bool) -> LockEntry | None:
        """Returns None if the lock is not available in time. Raises `failure` if the session ends first."""
        entry = LockEntry(copy.deepcopy(request))
        entry.request.request = number = next(self._numbers) | (_ELECTION_PREFIX if election else 0)
        self._waiting[number] = entry
        self._send(_wire.HoldRequest(acquire=entry.request))
        self._keep_lease()
        try:
            await entry.changes.wait_for(lambda: entry.is_held or entry.refusal or self.failure, deadline.remaining)
        except asyncio.CancelledError:
            self._release(entry)  # An abandoned request would be granted and renewed forever.
            raise
        self._check_lease()
        if self.failure:
            raise self.failure
        if entry.is_held:
            return entry
        self._release(entry)
        if entry.refusal is None and request.no_wait:
            raise TimedOutError(f"lock {request.name!r}: no response within {self.transport.call_timeout} s")
        if entry.refusal is None or entry.refusal.reason == _wire.LOCK_REFUSAL_BUSY:
            return None
        message = f"lock {request.name!r}: {entry.refusal.message}"
        if entry.refusal.reason == _wire.LOCK_REFUSAL_NOT_QUORATE:
            raise UnavailableError(message, "NOT_QUORATE")
        raise MembershipError(message)

    def remaining(self, entry: LockEntry) -> float:
        if self.engine.is_inherited or self.failure or self._has_expired or entry.is_released:
            return 0
        remaining, reclaim = self._lease.remaining, self._reclaim
        if remaining == 0:
            self._has_expired = True
            self.engine.post(self._check_lease)
        # A restart lease ends early when the daemon returns, so the application must not plan with it.
        return min(remaining, self._lease.duration) if reclaim and not reclaim.is_chosen else remaining

    def release(self, entry: LockEntry) -> None:
        if self.remaining(entry) > 0:
            entry.is_released = True  # If an interrupt follows, the next renewal completes the release.
            self.engine.post(self._release, entry)

    def write(self, entry: LockEntry, value: bytes) -> None:
        entry.written = value
        self._send_value(entry)

    async def close(self) -> None:
        closed, timeout = ClosedError("the client is closed"), self.transport.call_timeout
        if self._reclaim and self._reclaim.covered and not self._held:
            # Unless the next daemon learns of the releases, the locks stay reserved for the whole long lease.
            await self._changes.wait_for(lambda: self.failure or not self._reclaim, timeout)
        # A graceful end frees all locks at once, which is safe only if no thread can still be working under one.
        is_graceful = not self._held and not self.failure
        if self._current and is_graceful:
            self.failure = closed
            self._current.send(_wire.HoldRequest(close=_wire.LockClose()))
            self._current.finish()
            await self._changes.wait_for(lambda: self._current is None, timeout)
        self._end(closed)
        if is_graceful and self._moves and self._lease.chosen_name:
            # The session's daemon may have failed before it could tell the cluster.
            request = _wire.EndLeaseRequest(lease=self._lease.chosen_name)
            await self.transport.notify_all("LockService/EndLease", request, _wire.EndLeaseResponse, _END_LEASE_SECONDS)

    def _release(self, entry: LockEntry) -> None:
        number = entry.request.request
        if self._held.pop(number, None) or self._waiting.pop(number, None):
            entry.is_released = True
            entry.changes.notify()
            if number in self._rejected_writes:
                self._send_value(entry)
            self._send_release(number)

    def _end(self, failure: MembershipError) -> None:
        if not self.failure and self._held and self._lease.has_chosen and not isinstance(failure, ClosedError):
            self.engine.start(self._give_up(self._lease.chosen_name))
        self.failure = self.failure or failure
        entries, self._held, self._waiting = [*self._held.values(), *self._waiting.values()], {}, {}
        for call in self._calls:
            call.cancel()
        self._changes.notify()
        for entry in entries:
            entry.signal_loss()

    async def _give_up(self, lease: str) -> None:
        await asyncio.sleep(_GIVE_UP_SECONDS)
        with contextlib.suppress(MembershipError):  # The lease then ends by itself.
            await self.transport.call("LockService/EndLease", _wire.EndLeaseRequest(lease=lease), _wire.EndLeaseResponse)

    def _check_lease(self) -> None:
        if self._has_expired or ((self._held or self._reclaim) and self._lease.remaining == 0):
            self._end(LockLostError("the lease expired without a renewal"))

    def _keep_lease(self) -> None:
        """Renews the lease if that is due, and sets the timer for the next renewal or the expiry."""
        if self._timer:
            self._timer.cancel()
        self._check_lease()
        if self.failure or not (self._held or self._waiting or self._reclaim):
            return
        if self._lease.until_renewal == 0:
            for entry in [entry for entry in self._held.values() if entry.is_released]:
                self.engine.post(self._release, entry)  # Posted, so that it follows the application's last write.
            self._renew()
            if self._held and self._lease.is_half_over:
                self._move()
        pause = min(self._lease.until_renewal, self._lease.remaining) if self._held else self._lease.until_renewal
        self._timer = self.engine.loop.call_later(pause, self._keep_lease)

    def _renew(self) -> None:
        ask = _wire.LockAsk(sent=self._lease.ask(), moves=self._moves, reclaims=not self._moves)
        if self._current and (self._resumed is None or (self._reclaim and self._reclaim.is_reclaimed)):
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
            self.transport.skip(self._current.endpoint)
            self._connect()

    def _connect(self, delay: float = 0) -> None:
        self._is_connecting = True
        self.engine.start(self._read_call(delay))

    async def _read_call(self, delay: float) -> None:
        await asyncio.sleep(delay)
        call, name = None, ""
        try:
            with await self.transport.open("LockService/Hold", _wire.HoldResponse) as call:
                self._calls.add(call)
                if self.failure:
                    call.cancel()
                opened = (await self._receive(call)).opened
                name = self._switch_to(call, opened)
                while True:
                    response = await self._receive(call)
                    self._check_lease()
                    if call is self._current and not self.failure:
                        name = response.time.session or name
                        self._handle(response, name)
                        self._keep_lease()
        except MembershipError as error:
            self._on_call_ended(call, error, was_opened=bool(name))
        except Exception as error:
            self._end(MembershipError(f"the lock client failed with {error!r}"))
            raise

    async def _receive(self, call: _Call) -> _wire.HoldResponse:
        if not (self._moves and (self._reclaim or self._is_connecting)):
            return await call.receive()
        while True:
            try:
                async with asyncio.timeout(_SILENCE_SECONDS):
                    return await call.receive()
            except TimeoutError:
                if call is not self._current or self._reclaim:
                    self.transport.skip(call.endpoint)
                    raise UnavailableError(f"{call.endpoint}: no response within {_SILENCE_SECONDS} s") from None

    def _switch_to(self, call: _Call, opened: _wire.LockOpened) -> str:
        self._is_connecting = False
        if self.failure:
            return opened.session
        self._current = call
        if self._name:
            self._rely_on_chosen_lease()
            self._resumed = set()
            for entry in self._waiting.values():
                entry.grant = None
            is_chosen = self._reclaim is not None and self._reclaim.is_chosen
            name = self._lease.chosen_name if is_chosen else self._name
            resume = _wire.LockResume(session=name, reclaims=self._reclaim is not None and not is_chosen, chosen_lease=is_chosen)
            call.send(_wire.HoldRequest(resume=resume))
        call.send(_wire.HoldRequest(hello=self._hello))
        if not self._name:
            self._synchronize(opened.session, set())
        return opened.session

    def _rely_on_chosen_lease(self) -> None:
        """A session without locks reclaims its lease too, because a cluster that has lost its lock table cannot know that it has none."""
        if not self._reclaim and self._lease.has_chosen:
            self._reclaim = _Reclaim(list(self._held.values()), is_chosen=True)

    def _on_call_ended(self, call: _Call | None, error: MembershipError, *, was_opened: bool) -> None:
        if call:
            self._calls.discard(call)
        self._changes.notify()
        if not was_opened:
            self._is_connecting = False
        elif call is self._current:
            self._current = None
            if call and error.code == "LOCKS_RESERVED":
                self.transport.skip(call.endpoint)
        else:
            return
        if self.failure:
            return
        if not self._current and error.code != "LOCKS_LOST":
            self._rely_on_chosen_lease()
        if self._reclaim:
            self._reclaim.is_reclaimed = False
        elif not self._current and not (self._held and self._moves and isinstance(error, UnavailableError)):
            self._end(error)
            return
        if not self._is_connecting:
            self._connect(_RECLAIM_SECONDS if self._reclaim else _RECONNECT_SECONDS)
        self._keep_lease()

    def _synchronize(self, name: str, confirmed: set[int]) -> None:
        """Brings a new call up to date with everything that happened while no daemon served the session."""
        if not self._held.keys() <= confirmed:
            self._end(LockLostError("the daemon did not find the session's locks after a reconnection"))
            return
        self._name, self._resumed = name, None
        if reclaim := self._reclaim:
            self._reclaim = None
            if not reclaim.is_chosen:
                self._send(_wire.HoldRequest(end_restart_lease=_wire.LockEndRestartLease()))
            for entry in reclaim.covered:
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
        self._changes.notify()

    def _handle(self, response: _wire.HoldResponse, name: str) -> None:
        match response.WhichOneof("message"):
            case "restarting" if not self._reclaim:
                self._reclaim = _Reclaim(list(self._held.values()))
                self._lease.extend_for_restart(response.restarting)
            case "resumed" if self._reclaim:
                self._reclaim.is_reclaimed = True
                self._renew()
            case "resumed" if self._resumed is not None:
                self._synchronize(name, self._resumed)
            case "time" if self._reclaim:
                self._lease.chosen_name = response.time.chosen_lease or self._lease.chosen_name
                if self._reclaim.is_reclaimed and self._resumed is not None and self._lease.renew_if_fresh(response.time):
                    self._synchronize(name, self._resumed)
            case "time":
                self._name = name
                self._on_renewed(response.time)
            case "granted":
                self._on_granted(response.granted)
            case "refused":
                if entry := self._waiting.pop(response.refused.request, None):
                    entry.refusal = response.refused
                    entry.changes.notify()
                elif response.refused.request in self._held:
                    self._rejected_writes.add(response.refused.request)
            case "unlisted" if self._current and self._lease.has_chosen:
                held = itertools.islice(self._held.values(), _LISTED_LOCKS_MAX)
                claims = [_wire.LockClaim(lock=entry.request, token=entry.grant.token) for entry in held if entry.grant]
                self._current.send(_wire.HoldRequest(restore=_wire.LockRestore(locks=claims)))
            case "slot_conflict":
                conflict = response.slot_conflict
                warning = f"Semaphore {conflict.name!r} has {conflict.slots} slots here, but {conflict.other_slots} in another request."
                self._warn_once(conflict.name, warning)
            case "leaving":
                self._move()

    def _on_renewed(self, renewal: _wire.LockTime) -> None:
        self._lease.renew(renewal)
        self._lease.awaits_coverage = False
        if renewal.chosen_lease_lack:
            self._warn_of_lack(renewal.chosen_lease_lack)
        self._check_lease()
        for waiter in list(self._waiting.values()):
            if renewal.chosen_run_ms:
                waiter.coverage = _wire.LOCK_COVERAGE_COVERED
            self._activate(waiter)
        for number in self._rejected_writes & self._held.keys():
            self._send_value(self._held[number])

    def _on_granted(self, grant: _wire.LockGranted) -> None:
        if self._resumed is not None:
            self._resumed.add(grant.request)
        if entry := self._waiting.get(grant.request):
            entry.grant, entry.granted_at, entry.coverage = grant, time.monotonic(), grant.chosen_lease
            self._activate(entry)
        elif grant.request not in self._held:
            self._send_release(grant.request)  # The request was withdrawn, and this daemon may have missed that.

    def _activate(self, entry: LockEntry) -> None:
        if entry.grant is None or self._resumed is not None or self._reclaim:
            return
        is_pending, is_covered = entry.coverage == _wire.LOCK_COVERAGE_PENDING, entry.coverage == _wire.LOCK_COVERAGE_COVERED
        if is_pending and time.monotonic() < entry.granted_at + _COVERAGE_SECONDS:
            self._lease.awaits_coverage = True
        elif self._lease.covers(entry.granted_at, by_chosen=is_covered):
            if is_pending:
                self._warn_of_lack("too few nodes have stored it on disk")
            if not is_covered:
                self._lease.discard_chosen()
            self._held[entry.request.request] = self._waiting.pop(entry.request.request)
            entry.is_held = True
            entry.changes.notify()

    def _warn_of_lack(self, reason: str) -> None:
        self._warn_once(reason, f"The chosen lock lease is not renewed, so the ordinary lease applies: {reason}.")

    def _warn_once(self, topic: str, warning: str) -> None:
        if topic not in self._warned:
            self._warned.add(topic)
            _engine.log(logging.WARNING, warning)
