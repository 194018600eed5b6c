"""The entry point of the package."""

import logging
import threading
import weakref
from collections.abc import Callable, Collection
from typing import Any, Self, TypeVar

from . import _endpoints, _lock_state, _views, _wire
from ._deadline import Deadline
from ._endpoints import Tls
from ._errors import ClosedError, LockLostError, TimedOutError, UnavailableError
from ._group import Group
from ._held_lock import HeldLock
from ._lock_session import LockSession
from ._lock_state import LockState
from ._transport import Retry, Transport
from ._views import Quorum, View
from ._watch import Watch

_Child = TypeVar("_Child", bound=Group | Watch[Any])
_NAME_BYTES_MAX = 255
_SLOTS_MAX = 65535
_log = logging.getLogger("membership_client")


class Client:
    """A thread-safe client of a Membership cluster. Connects on first use. All times are in seconds, and None means no limit.

    Args:
        endpoint: A socket path or `https://host:port`, or a comma-separated list of daemons of one cluster. The default is
            MBR_SOCKET, or else the local daemon.
        tls: The credentials for `https`. The default is MBR_TLS_CA, MBR_TLS_CERT and MBR_TLS_KEY.
        connect_timeout: How long to wait for a daemon that this client has never reached.
        call_timeout: The limit for operations that need only a response from the daemon.
        trusted_users: The user ids that may serve the Unix socket, besides root and the current user.
    """

    def __init__(
        self,
        endpoint: str | None = None,
        *,
        tls: Tls | None = None,
        connect_timeout: float | None = 0,
        call_timeout: float = 10,
        trusted_users: Collection[int] = (),
    ) -> None:
        if not 0 < call_timeout < threading.TIMEOUT_MAX or not (connect_timeout is None or connect_timeout >= 0):
            raise ValueError("call_timeout must be positive and finite, and connect_timeout must be None or at least 0")
        self.endpoint = _endpoints.discover() if endpoint is None else endpoint
        endpoints = [_endpoints.parse(part.strip(), tls, trusted_users) for part in self.endpoint.split(",")]
        self._transport = Transport(endpoints, connect_timeout, call_timeout)
        self._mutex = threading.RLock()
        self._session: LockSession | None = None
        self._children: weakref.WeakSet[Group | Watch[Any]] = weakref.WeakSet()

    def lock(self, name: str, *, timeout: float | None = None, shared: bool = False, slots: int = 1) -> HeldLock:
        """Waits for a lock, or raises TimedOutError. Locks are not reentrant and have no thread affinity.

        A `shared` lock admits other shared holders. With `slots`, that many clients can hold the lock at once (a semaphore).
        """
        if held := self._acquire(_create_request(name, shared, slots), timeout):
            return held
        raise TimedOutError(f"lock {name!r} was not granted within {timeout} s; `mbr lock list` shows the reason")

    def try_lock(self, name: str, *, timeout: float = 0, shared: bool = False, slots: int = 1) -> HeldLock | None:
        """Like `lock`, but returns None if the lock is not available within the timeout."""
        return self._acquire(_create_request(name, shared, slots), timeout)

    def elect(self, name: str, lead: Callable[[HeldLock], object]) -> None:
        """Calls `lead` whenever this client is the leader, and stands for election again after a lost leadership.

        `lead` must end promptly once `held.lost` is set. This method returns when `lead` returns as the leader, or when the
        client is closed.
        """
        self._transport.check_open()
        try:
            while held := self._acquire(_create_request(name), None, election=True):
                try:
                    with held:
                        lead(held)
                    return
                except LockLostError as error:
                    if not held.lost.is_set():
                        raise
                    _log.info("The leadership has ended: %s", error)
        except ClosedError:
            if not self._transport.closed.is_set():
                raise

    def lock_state(self, name: str) -> LockState:
        """Returns the holders, the waiters and the leader of a lock or an election."""
        request = _wire.ListLocksRequest(name=_check_name(name))
        return _lock_state.to_lock_state(name, self._transport.call("LockService/ListLocks", request, _wire.ListLocksResponse))

    def watch_lock(self, name: str) -> Watch[LockState]:
        """Yields the state of a lock now and after changes. Changes in quick succession may be combined."""
        return self._own(lambda: _lock_state.watch_lock(self._transport, _check_name(name)))

    def join(self, name: str, *, own_messages: bool = True, updates: bool = True, timeout: float | None = None) -> Group:
        """Joins a process group. A member must read its updates; one that only sends passes `updates=False`."""
        group = self._own(lambda: Group(self._transport, _check_name(name), own_messages=own_messages, updates=updates))
        try:
            group._wait_until_joined(timeout)
        except BaseException:
            group.close()
            raise
        return group

    def view(self) -> View:
        """Returns the current regular view. Before a daemon's first view, the result has no members."""
        return self.quorum().view

    def quorum(self) -> Quorum:
        """Returns the quorum state. An isolated node may not have noticed yet, so use a lock for mutual exclusion."""
        return _views.to_quorum(self._transport.call("QuorumService/GetQuorum", _wire.GetQuorumRequest(), _wire.GetQuorumResponse).quorum)

    def watch_views(self) -> Watch[View]:
        """Yields the current view and every later one."""
        return self._own(lambda: _views.watch_views(self._transport))

    def watch_quorum(self) -> Watch[Quorum]:
        """Yields the current quorum state and every later one."""
        return self._own(lambda: _views.watch_quorum(self._transport))

    def close(self) -> None:
        """Ends all waits and watches and leaves all groups. Locks that are still held are lost, and are freed when the lease expires."""
        if self._transport.is_inherited:
            return
        with self._mutex:
            self._transport.closed.set()
            children = list(self._children)
        if self._session:
            self._session.close()
        for child in children:
            child.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _own(self, create: Callable[[], _Child]) -> _Child:
        with self._mutex:
            self._transport.check_open()
            child = create()
            self._children.add(child)
            return child

    def _acquire(self, request: _wire.LockAcquire, timeout: float | None, *, election: bool = False) -> HeldLock | None:
        request.no_wait = timeout == 0
        deadline = Deadline(self._transport.call_timeout if request.no_wait else timeout)
        retry = Retry(self._transport)
        while True:
            with self._mutex:
                self._transport.check_open()
                if self._session is None or self._session.failure:
                    self._session = LockSession(self._transport)
                session = self._session
            try:
                entry = session.acquire(request, deadline, election=election)
                return HeldLock(session, entry) if entry else None
            except (UnavailableError, LockLostError) as error:
                # Only the end of the session is a reason to repeat the request. A rejection is final.
                is_lost = isinstance(error, LockLostError)
                delay = retry.next_delay(reconnects=is_lost or not request.no_wait) if error is session.failure else None
                if is_lost and deadline.expired:
                    return None
                if delay is None or deadline.expired:
                    raise
                remaining = deadline.remaining
                self._transport.closed.wait(delay if remaining is None else min(delay, remaining))


def _create_request(name: str, shared: bool = False, slots: int = 1) -> _wire.LockAcquire:
    if not 1 <= slots <= (1 if shared else _SLOTS_MAX):
        raise ValueError(f"slots must be 1 to {_SLOTS_MAX}, and 1 for a shared lock")
    mode = _wire.LOCK_MODE_PROTECTED_READ if shared else _wire.LOCK_MODE_EXCLUSIVE
    return _wire.LockAcquire(name=_check_name(name), mode=mode, slots=slots, checks_slots=slots > 1)


def _check_name(name: str) -> str:
    if not 1 <= len(name.encode()) <= _NAME_BYTES_MAX:
        raise ValueError(f"a name must have 1 to {_NAME_BYTES_MAX} bytes of UTF-8")
    return name
