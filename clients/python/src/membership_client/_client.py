"""The blocking client."""

import inspect
import logging
from collections.abc import Callable
from typing import Self

from . import _checkpoint_calls, _core, _lock_state, _services, _views, _wire
from ._checkpoint_calls import Checkpoint
from ._client_base import ClientBase
from ._errors import ClosedError, LockLostError
from ._group import Group
from ._group_updates import Member
from ._held_lock import HeldLock
from ._lock_state import LockState
from ._process import Process
from ._registration import Registration
from ._services import Service
from ._views import Quorum, View
from ._watch import Watch

_log = logging.getLogger("membership_client")


class Client(ClientBase):
    """A thread-safe client of a Membership cluster. Connects on first use. All times are in seconds, and None means no limit.

    Args:
        endpoint: A socket path or `https://host:port`, or a comma-separated list of daemons of one cluster. The default is
            MBR_SOCKET, or else the local daemon.
        tls: The credentials for `https`. The default is MBR_TLS_CA, MBR_TLS_CERT and MBR_TLS_KEY.
        connect_timeout: How long to wait for a daemon that this client has never reached.
        call_timeout: The limit for operations that need only a response from the daemon.
        trusted_users: The user ids that may serve the Unix socket, besides root and the current user.
        lease: How long the client keeps its locks without contact to the cluster, up to the cluster's `api.lock_lease_max`. 0 is
            the ordinary lease of about a second. So is None, except with `membershipd --dev`, where it outlasts a breakpoint.
        label: Any text that is shown beside this client's host and process, at most 128 bytes.
        group_lease: How long the process stays in its groups while it is frozen. 0 sets no limit, and None uses `lease`.
    """

    def lock(self, name: str, *, timeout: float | None = None, shared: bool = False, slots: int = 1) -> HeldLock:
        """Waits for a lock, or raises TimedOutError. Locks are not reentrant and have no thread affinity.

        A `shared` lock admits other shared holders. With `slots`, that many clients can hold the lock at once (a semaphore).
        """
        if held := self._acquire(_core.create_request(name, shared, slots), timeout):
            return held
        raise _core.create_timeout_error(name, timeout)

    def try_lock(self, name: str, *, timeout: float = 0, shared: bool = False, slots: int = 1) -> HeldLock | None:
        """Like `lock`, but returns None if the lock is not available within the timeout."""
        return self._acquire(_core.create_request(name, shared, slots), timeout)

    def elect(self, name: str, lead: Callable[[HeldLock], object]) -> None:
        """Calls `lead` whenever this client is the leader, and stands for election again after a lost leadership.

        `lead` must end promptly once `held.lost` is set. This method returns when `lead` returns as the leader, or when the
        client is closed.
        """
        self._settings.get_core()
        try:
            while held := self._acquire(_core.create_request(name), None, election=True):
                try:
                    with held:
                        lead(held)
                    return
                except LockLostError as error:
                    if not held.lost.is_set():
                        raise
                    _log.info("The leadership has ended: %s", error)
        except ClosedError:
            if not self._settings.is_closed:
                raise

    def lock_state(self, name: str) -> LockState:
        """Returns the holders, the waiters and the leader of a lock or an election."""
        core = self._settings.get_core()
        return core.engine.call(lambda: core.read_lock(name))

    def watch_lock(self, name: str) -> Watch[LockState]:
        """Yields the state of a lock now and after changes. Changes in quick succession may be combined."""
        return Watch(self._settings.get_core().subscribe(lambda transport: _lock_state.watch_lock(transport, _core.check_name(name))))

    def checkpoint(self, name: str) -> Checkpoint | None:
        """Reads a checkpoint, or returns None if it does not exist."""
        core = self._settings.get_core()
        return core.engine.call(lambda: _checkpoint_calls.get(core.transport, name))

    def checkpoints(self, prefix: str = "") -> list[Checkpoint]:
        """Reads all checkpoints whose names start with the prefix."""
        core = self._settings.get_core()
        return core.engine.call(lambda: _checkpoint_calls.get_all(core.transport, prefix))

    def put_checkpoint(self, name: str, value: bytes, *, expected_version: int, token: int = 0) -> Checkpoint:
        """Stores a value durably. Needs the current version, or 0 for a new checkpoint, and at least the stored token."""
        core = self._settings.get_core()
        return core.engine.call(lambda: _checkpoint_calls.put(core.transport, name, value, expected_version, token))

    def delete_checkpoint(self, name: str, *, expected_version: int, token: int = 0) -> None:
        """Deletes a checkpoint; earlier holders stay fenced. Needs the current version and at least the stored token."""
        core = self._settings.get_core()
        core.engine.call(lambda: _checkpoint_calls.delete(core.transport, name, expected_version, token))

    def register(self, service: str, value: str, *, instance_id: str | None = None, timeout: float | None = None) -> Registration:
        """Registers this process as an instance of a service, with a value such as its address. Returns when the instance is listed.

        The call waits while another program has `instance_id`. The default is a new, unique id.
        """
        core = self._settings.get_core()
        return core.engine.call(lambda: core.register(service, value, instance_id, timeout), Registration.close)

    def service(self, name: str) -> Service:
        """Returns the live instances of a service."""
        core = self._settings.get_core()
        return core.engine.call(lambda: _services.read_service(core.transport, name))

    def services(self) -> list[Service]:
        """Returns all services that have live instances."""
        core = self._settings.get_core()
        return core.engine.call(lambda: _services.read_services(core.transport))

    def watch_service(self, name: str) -> Watch[Service]:
        """Yields the instances of a service now and after changes. Changes in quick succession may be combined."""
        return Watch(self._settings.get_core().subscribe(lambda transport: _services.watch_service(transport, name)))

    def join(self, name: str, *, own_messages: bool = True, updates: bool = True, timeout: float | None = None) -> Group:
        """Joins a process group. A member must read its updates; one that only sends passes `updates=False`."""
        core = self._settings.get_core()
        return Group(core.engine.call(lambda: core.join(name, own_messages=own_messages, updates=updates, timeout=timeout), core.leave))

    def members(self, group: str) -> dict[Member, Process | None]:
        """Returns the members of a group with their hosts, processes and labels."""
        core = self._settings.get_core()
        return core.engine.call(lambda: core.read_members(group))

    def view(self) -> View:
        """Returns the current regular view. Before a daemon's first view, the result has no members."""
        return self.quorum().view

    def quorum(self) -> Quorum:
        """Returns the quorum state. An isolated node may not have noticed yet, so use a lock for mutual exclusion."""
        core = self._settings.get_core()
        return core.engine.call(core.read_quorum)

    def watch_views(self) -> Watch[View]:
        """Yields the current view and every later one."""
        return Watch(self._settings.get_core().subscribe(_views.watch_views))

    def watch_quorum(self) -> Watch[Quorum]:
        """Yields the current quorum state and every later one."""
        return Watch(self._settings.get_core().subscribe(_views.watch_quorum))

    def close(self) -> None:
        """Ends all waits and watches and leaves all groups. Locks that are still held are lost, and are freed when the lease expires."""
        if core := self._settings.close():
            core.engine.call(core.close)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _acquire(self, request: _wire.LockAcquire, timeout: float | None, *, election: bool = False) -> HeldLock | None:
        core, is_pooled = self._settings.get_core(), _runs_in_thread_pool()
        if (grant := core.engine.call(lambda: core.acquire(request, timeout, election=election), _core.release)) is None:
            return None
        if is_pooled:
            grant.release_when_dropped()
        return HeldLock(grant)


def _runs_in_thread_pool() -> bool:
    """Whether the caller's result may go to a future, as with asyncio.to_thread. Elsewhere a dropped handle keeps its lock on purpose."""
    frame = inspect.currentframe()
    while frame and frame.f_globals.get("__name__") != "concurrent.futures.thread":
        frame = frame.f_back
    return frame is not None
