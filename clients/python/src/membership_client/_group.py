"""The membership of this process in one process group."""

import threading
import time
from collections import deque
from dataclasses import dataclass
from typing import Self

from . import _wire
from ._deadline import Deadline
from ._errors import ClosedError, MembershipError, SendError, TimedOutError, UnavailableError, from_code
from ._group_updates import GroupUpdate, Interrupted, Message, Position, to_member, to_members_changed
from ._transport import Retry, Stream, Transport

_HANDLE = 1  # Each group has its own session, so an unread group does not block the others.
_WINDOW_BYTES = 4 << 20
_CREDIT_BYTES = 64 << 10
_CREDIT_SECONDS = 0.5  # A slow reader must return some credit before the daemon takes it for stalled.


@dataclass
class _PendingSend:
    outcome: Position | SendError | None = None


class Group:
    """A joined process group, from `Client.join`. Iterating yields its updates until it is closed. Thread-safe."""

    def __init__(self, transport: Transport, name: str, *, own_messages: bool, updates: bool) -> None:
        self.name = name
        self._transport = transport
        self._join = _wire.JoinGroup(handle=_HANDLE, group=name, without_own=not (own_messages and updates))
        self._keeps_updates = updates
        self._changed = threading.Condition()
        self._stream: Stream[_wire.GroupResponse] | None = None
        self._session = _wire.SessionOpened()
        self._is_member = False
        self._failure: MembershipError | None = None  # Set when the group has ended for good.
        self._sends: deque[_PendingSend] = deque()
        self._updates: deque[tuple[GroupUpdate, int, object]] = deque()  # With each one's size and stream, for the credit.
        self._unread_bytes = 0
        self._credit = 0
        self._credited_at = 0.0
        self._message_ring = ""
        self._reader = threading.Thread(target=self._run, name=f"membership group {name}", daemon=True)
        self._reader.start()

    def send(self, payload: bytes | str, *, safe: bool = False, timeout: float | None = 30) -> Position:
        """Sends a message and waits for its position in the total order. Raises SendError if it has none.

        A `safe` message is delivered only after all nodes of the view have received it. Text is encoded as UTF-8.
        """
        self._transport.check_open()
        data = payload.encode() if isinstance(payload, str) else payload
        level = _wire.DELIVERY_LEVEL_SAFE if safe else _wire.DELIVERY_LEVEL_AGREED
        request = _wire.GroupRequest(send=_wire.SendToGroup(handle=_HANDLE, payloads=[data], level=level))
        deadline, pending = Deadline(timeout), _PendingSend()
        with self._changed:
            if not self._changed.wait_for(lambda: self._failure or self._can_send(), deadline.remaining):
                raise SendError(f"group {self.name!r}: the daemon was not ready for a message within {timeout} s", in_doubt=False)
            if self._failure:
                raise self._failure
            if len(data) > self._session.message_bytes_max:
                raise SendError(f"a message has at most {self._session.message_bytes_max} bytes, not {len(data)}", in_doubt=False)
            self._sends.append(pending)
            self._send(request)
            self._changed.wait_for(lambda: pending.outcome, deadline.remaining)
            if isinstance(pending.outcome, Position):
                return pending.outcome
            raise pending.outcome or SendError(f"group {self.name!r}: no receipt within {timeout} s; the message may still be delivered")

    def receive(self, timeout: float | None = None) -> GroupUpdate:
        """Waits for the next update. Raises TimedOutError, or ClosedError once the group is closed."""
        self._transport.check_open()
        if not self._keeps_updates:
            raise ValueError(f"group {self.name!r} was joined with updates=False")
        with self._changed:
            self._changed.wait_for(lambda: self._updates or self._failure, Deadline(timeout).remaining)
            if not self._updates:
                raise self._failure or TimedOutError(f"group {self.name!r}: no update within {timeout} s")
            update, size, stream = self._updates.popleft()
            self._unread_bytes -= size
            if stream is self._stream:
                self._return_credit(size)
            if not self._is_member:
                self._changed.notify_all()
            return update

    def close(self) -> None:
        """Leaves the group and discards unread updates."""
        if self._transport.is_inherited:
            return
        with self._changed:
            if self._is_member and not self._failure:
                self._send(_wire.GroupRequest(leave=_wire.LeaveGroup(handle=_HANDLE)))
            self._failure = ClosedError(f"group {self.name!r} is closed")
            self._return_credit(sum(size for _, size, stream in self._updates if stream is self._stream))
            self._updates.clear()
            self._changed.notify_all()
            self._changed.wait_for(lambda: not self._is_member, self._transport.call_timeout)
            if self._stream:
                self._stream.cancel()
        self._reader.join(self._transport.call_timeout)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> GroupUpdate:
        try:
            return self.receive()
        except ClosedError:
            raise StopIteration from None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _wait_until_joined(self, timeout: float | None) -> None:
        with self._changed:
            if not self._changed.wait_for(lambda: self._is_member or self._failure, Deadline(timeout).remaining):
                raise TimedOutError(f"group {self.name!r} was not joined within {timeout} s")
            if self._failure:
                raise self._failure

    def _can_send(self) -> bool:
        return self._is_member and len(self._sends) < self._session.send_window

    def _send(self, request: _wire.GroupRequest) -> None:
        if self._stream:
            self._stream.send(request)

    def _return_credit(self, size: int) -> None:
        self._credit += size
        if self._credit >= _CREDIT_BYTES or (self._credit and time.monotonic() >= self._credited_at + _CREDIT_SECONDS):
            self._send(_wire.GroupRequest(credit=_wire.Credit(bytes=self._credit)))
            self._credit, self._credited_at = 0, time.monotonic()

    def _run(self) -> None:
        retry = Retry(self._transport)
        while not self._failure:
            try:
                self._read_session(retry)
            except MembershipError as error:
                self._interrupt(error, retry.next_delay() if isinstance(error, UnavailableError) else None)
            except Exception as error:
                self._interrupt(MembershipError(f"group {self.name!r}: the client failed with {error!r}"), None)
                raise

    def _read_session(self, retry: Retry) -> None:
        with Stream(self._transport, "GroupService/Session", _wire.GroupResponse) as stream:
            with self._changed:
                if self._failure:
                    return
                self._stream, self._credit = stream, 0
                stream.send(_wire.GroupRequest(open=_wire.OpenSession(name="python", window_bytes=_WINDOW_BYTES)))
                stream.send(_wire.GroupRequest(join=self._join))
            for response in stream:
                with self._changed:
                    for event in response.events:
                        self._handle(event)
                    if self._is_member:
                        retry.reset()
                    self._changed.notify_all()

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
                self._deliver(Message(to_member(message.sender), message.payload, position), event.ByteSize())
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
            self._updates.append((update, size, self._stream))
            self._unread_bytes += size
        else:
            self._return_credit(size)

    def _interrupt(self, error: MembershipError, retry_delay: float | None) -> None:
        """Fails the unconfirmed sends. Then waits until it is time to rejoin, or ends the group if there is no delay."""
        with self._changed:
            if retry_delay is None:
                self._failure = self._failure or error
            elif self._is_member:
                self._deliver(Interrupted(error), 0)
            self._stream, self._is_member = None, False
            while self._sends:
                self._sends.popleft().outcome = SendError(f"{error}; the message may have been delivered")
            self._changed.notify_all()
            self._changed.wait_for(lambda: self._failure, retry_delay)
            # Each session has a new window, so rejoining with a full backlog would let the backlog grow without bound.
            self._changed.wait_for(lambda: self._failure or self._unread_bytes < _WINDOW_BYTES // 2)
