"""The membership of this process in one process group. The engine runs it, and any thread may call `take`."""

import asyncio
import time
from collections import deque
from dataclasses import dataclass

from . import _wire
from ._deadline import Changes, Deadline
from ._errors import ClosedError, MembershipError, SendError, TimedOutError, UnavailableError, from_code
from ._group_updates import GroupUpdate, Interrupted, Message, Position, to_member, to_members_changed
from ._transport import Retry, Stream, Transport

_HANDLE = 1  # Each group has its own session, so an unread group does not block the others.
_WINDOW_BYTES = 4 << 20
_CREDIT_BYTES = 64 << 10
_CREDIT_SECONDS = 0.5  # A slow reader must return some credit before the daemon takes it for stalled.
_RENEWAL_SECONDS = 0.25  # A quarter of the shortest lease.


@dataclass
class _PendingSend:
    outcome: Position | SendError | None = None


class GroupSession:
    def __init__(self, transport: Transport, hello: _wire.LockHello, name: str, *, own_messages: bool, updates: bool) -> None:
        self.name = name
        self.engine = transport.engine
        self._transport = transport
        self._open = _wire.OpenSession(name="python", window_bytes=_WINDOW_BYTES, client=hello.client, lease_ms=hello.lease_ms)
        self._join = _wire.JoinGroup(handle=_HANDLE, group=name, without_own=not (own_messages and updates))
        self._keeps_updates = updates
        self._changes = Changes()
        self._stream: Stream[_wire.GroupResponse] | None = None
        self._session = _wire.SessionOpened()
        self._is_member = False
        self._failure: MembershipError | None = None  # Set when the group has ended for good.
        self._sends: deque[_PendingSend] = deque()
        self._updates: deque[GroupUpdate] = deque()  # The application takes from here.
        self._unread: deque[tuple[int, object]] = deque()  # The size and the stream of each, until its credit is returned.
        self._unread_bytes = 0
        self._credit = 0
        self._credited_at = 0.0
        self._message_ring = ""
        self._reader = self.engine.start(self._run())
        if hello.lease_ms:
            self._renew_lease()

    async def wait_until_joined(self, timeout: float | None) -> None:
        if not await self._changes.wait_for(lambda: self._is_member or self._failure, Deadline(timeout).remaining):
            raise TimedOutError(f"group {self.name!r} was not joined within {timeout} s")
        if self._failure:
            raise self._failure

    async def send(self, payload: bytes | str, traceparent: str, *, safe: bool, timeout: float | None) -> Position:
        self._transport.check_open()
        data = payload.encode() if isinstance(payload, str) else payload
        level = _wire.DELIVERY_LEVEL_SAFE if safe else _wire.DELIVERY_LEVEL_AGREED
        request = _wire.GroupRequest(send=_wire.SendToGroup(handle=_HANDLE, payloads=[data], level=level, traceparent=traceparent))
        deadline, pending = Deadline(timeout), _PendingSend()
        if not await self._changes.wait_for(lambda: self._failure or self._can_send(), deadline.remaining):
            raise SendError(f"group {self.name!r}: the daemon was not ready for a message within {timeout} s", in_doubt=False)
        if self._failure:
            raise self._failure
        if len(data) > self._session.message_bytes_max:
            raise SendError(f"a message has at most {self._session.message_bytes_max} bytes, not {len(data)}", in_doubt=False)
        self._sends.append(pending)
        self._send(request)
        await self._changes.wait_for(lambda: pending.outcome, deadline.remaining)
        if isinstance(pending.outcome, Position):
            return pending.outcome
        raise pending.outcome or SendError(f"group {self.name!r}: no receipt within {timeout} s; the message may still be delivered")

    def take(self) -> GroupUpdate | None:
        """Returns the next update if there is one. Waiting is separate, so that a cancelled wait loses none."""
        self._transport.check_open()
        self.engine.check_owned()
        if not self._keeps_updates:
            raise ValueError(f"group {self.name!r} was joined with updates=False")
        try:
            update = self._updates.popleft()
        except IndexError:
            return None
        self.engine.post(self._credit_taken_updates)
        return update

    async def wait_for_update(self, deadline: Deadline, timeout: float | None) -> None:
        self._credit_taken_updates()
        await self._changes.wait_for(lambda: self._updates or self._failure, deadline.remaining)
        if not self._updates:
            raise self._failure or TimedOutError(f"group {self.name!r}: no update within {timeout} s")

    async def close(self) -> None:
        if self._is_member and not self._failure:
            self._send(_wire.GroupRequest(leave=_wire.LeaveGroup(handle=_HANDLE)))
        self._failure = ClosedError(f"group {self.name!r} is closed")
        self._updates.clear()
        self._credit_taken_updates()
        self._changes.notify()
        try:
            await self._changes.wait_for(lambda: not self._is_member, self._transport.call_timeout)
        finally:
            self._reader.cancel()

    def _renew_lease(self) -> None:
        if not self._reader.done():
            self._send(_wire.GroupRequest(credit=_wire.Credit()))
            self.engine.loop.call_later(_RENEWAL_SECONDS, self._renew_lease)

    def _can_send(self) -> bool:
        return self._is_member and len(self._sends) < self._session.send_window

    def _send(self, request: _wire.GroupRequest) -> None:
        if self._stream:
            self._stream.send(request)

    def _credit_taken_updates(self) -> None:
        while len(self._unread) > len(self._updates):
            size, stream = self._unread.popleft()
            self._unread_bytes -= size
            if stream is self._stream:
                self._return_credit(size)
        if not self._is_member:
            self._changes.notify()

    def _return_credit(self, size: int) -> None:
        self._credit += size
        if self._credit >= _CREDIT_BYTES or (self._credit and time.monotonic() >= self._credited_at + _CREDIT_SECONDS):
            self._send(_wire.GroupRequest(credit=_wire.Credit(bytes=self._credit)))
            self._credit, self._credited_at = 0, time.monotonic()

    async def _run(self) -> None:
        retry = Retry(self._transport)
        while not self._failure:
            try:
                await self._read_session(retry)
            except MembershipError as error:
                delay = retry.next_delay() if isinstance(error, UnavailableError) else None
                self._interrupt(error, rejoins=delay is not None)
                await self._changes.wait_for(lambda: self._failure, delay)
                # Each session has a new window, so rejoining with a full backlog would let the backlog grow without bound.
                await self._changes.wait_for(lambda: self._failure or self._unread_bytes < _WINDOW_BYTES // 2)
            except asyncio.CancelledError:
                self._interrupt(ClosedError(f"group {self.name!r} is closed"), rejoins=False)
                raise
            except Exception as error:
                self._interrupt(MembershipError(f"group {self.name!r}: the client failed with {error!r}"), rejoins=False)
                raise

    async def _read_session(self, retry: Retry) -> None:
        with await self._transport.open("GroupService/Session", _wire.GroupResponse) as stream:
            self._stream, self._credit = stream, 0
            stream.send(_wire.GroupRequest(open=self._open))
            stream.send(_wire.GroupRequest(join=self._join))
            while True:
                for event in (await stream.receive()).events:
                    self._handle(event)
                if self._is_member:
                    retry.reset()
                self._changes.notify()
                await asyncio.sleep(0)  # A long backlog must not delay the renewal of a lease.

    def _handle(self, event: _wire.GroupEvent) -> None:
        match event.WhichOneof("event"):
            case "opened":
                self._session = event.opened
            case "membership":
                change = to_members_changed(event.membership, to_member(self._session.self))
                self._is_member = change.me in change.members
                self._deliver(change, event.ByteSize())
            case "message":
                message = event.message
                self._message_ring = message.ring_id or self._message_ring
                position = Position(self._message_ring, message.seq, message.index)
                self._deliver(Message(to_member(message.sender), message.payload, position, message.traceparent), event.ByteSize())
            case "receipts":
                for receipt in event.receipts.receipts:
                    position = Position(receipt.ring_id, receipt.seq, receipt.index)
                    self._sends.popleft().outcome = SendError(receipt.failure, receipt.in_doubt) if receipt.failure else position
            case "refused":
                raise from_code(event.refused.reason, f"group {self.name!r}: {event.refused.message}")
            case "cut":
                raise from_code("SESSION_CUT", f"group {self.name!r}: the daemon disconnected this client: {event.cut.reason}")

    def _deliver(self, update: GroupUpdate, size: int) -> None:
        if self._keeps_updates and not self._failure:
            self._updates.append(update)
            self._unread.append((size, self._stream))
            self._unread_bytes += size
        else:
            self._return_credit(size)

    def _interrupt(self, error: MembershipError, *, rejoins: bool) -> None:
        """Fails the unconfirmed sends, and ends the group unless it rejoins."""
        if not rejoins:
            self._failure = self._failure or error
        elif self._is_member:
            self._deliver(Interrupted(error), 0)
        self._stream, self._is_member = None, False
        while self._sends:
            self._sends.popleft().outcome = SendError(f"{error}; the message may have been delivered")
        self._changes.notify()
