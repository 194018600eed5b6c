"""The asyncio client."""

import logging
from collections.abc import Awaitable, Callable
from typing import Self

from . import _checkpoint_calls, _core, _lock_state, _services, _views, _wire
from ._async_handles import AsyncGroup, AsyncHeldLock, AsyncWatch, Pending
from ._checkpoint_calls import Checkpoint
from ._client_base import ClientBase
from ._errors import ClosedError, LockLostError
from ._group_updates import Member
from ._lock_state import LockState
from ._process import Process
from ._registration import Registration
from ._services import Service
from ._views import Quorum, View

_log = logging.getLogger("membership_client")


class AsyncClient(ClientBase):
    """`Client` for asyncio, with the same arguments. Every wait can be cancelled, and a cancelled request never leaves a lock held.

    The lease is renewed outside the application's event loop, so blocking that loop loses no lock. Any loop can use the client.
    """

    def lock(self, name: str, *, timeout: float | None = None, shared: bool = False, slots: int = 1) -> Pending[AsyncHeldLock]:
        """Waits for a lock, or raises TimedOutError. Use it with `async with`, or await it and release the lock yourself."""

        async def acquire() -> AsyncHeldLock:
            if held := await self._acquire(_core.create_request(name, shared, slots), timeout):
                return held
            raise _core.create_timeout_error(name, timeout)

        return Pending(acquire())

    async def try_lock(self, name: str, *, timeout: float = 0, shared: bool = False, slots: int = 1) -> AsyncHeldLock | None:
        """Like `lock`, but returns None if the lock is not available within the timeout."""
        return await self._acquire(_core.create_request(name, shared, slots), timeout)

    async def elect(self, name: str, lead: Callable[[AsyncHeldLock], Awaitable[object]]) -> None:
        """Awaits `lead` whenever this client is the leader. After a loss, cancels it and stands for election again.

        Returns when `lead` returns as the leader, or when the client is closed.
        """
        self._settings.get_core()
        try:
            while held := await self._acquire(_core.create_request(name), None, election=True):
                try:
                    async with held:
                        await lead(held)
                    return
                except LockLostError as error:
                    if not held.lost.is_set():
                        raise
                    _log.info("The leadership has ended: %s", error)
        except ClosedError:
            if not self._settings.is_closed:
                raise

    async def lock_state(self, name: str) -> LockState:
        """Returns the holders, the waiters and the leader of a lock or an election."""
        core = self._settings.get_core()
        return await core.engine.call_async(lambda: core.read_lock(name))

    def watch_lock(self, name: str) -> AsyncWatch[LockState]:
        """Yields the state of a lock now and after changes. Changes in quick succession may be combined."""
        return AsyncWatch(self._settings.get_core().subscribe(lambda transport: _lock_state.watch_lock(transport, _core.check_name(name))))

    async def checkpoint(self, name: str) -> Checkpoint | None:
        """Reads a checkpoint, or returns None if it does not exist."""
        core = self._settings.get_core()
        return await core.engine.call_async(lambda: _checkpoint_calls.get(core.transport, name))

    async def checkpoints(self, prefix: str = "") -> list[Checkpoint]:
        """Reads all checkpoints whose names start with the prefix."""
        core = self._settings.get_core()
        return await core.engine.call_async(lambda: _checkpoint_calls.get_all(core.transport, prefix))

    async def put_checkpoint(self, name: str, value: bytes, *, expected_version: int, token: int = 0) -> Checkpoint:
        """Stores a value durably. Needs the current version, or 0 for a new checkpoint, and at least the stored token."""
        core = self._settings.get_core()
        return await core.engine.call_async(lambda: _checkpoint_calls.put(core.transport, name, value, expected_version, token))

    async def delete_checkpoint(self, name: str, *, expected_version: int, token: int = 0) -> None:
        """Deletes a checkpoint; earlier holders stay fenced. Needs the current version and at least the stored token."""
        core = self._settings.get_core()
        await core.engine.call_async(lambda: _checkpoint_calls.delete(core.transport, name, expected_version, token))

    async def register(self, service: str, value: str, *, instance_id: str | None = None, timeout: float | None = None) -> Registration:
        """Registers this process as an instance of a service, as `Client.register` does."""
        core = self._settings.get_core()
        return await core.engine.call_async(lambda: core.register(service, value, instance_id, timeout), Registration.close)

    async def service(self, name: str) -> Service:
        """Returns the live instances of a service."""
        core = self._settings.get_core()
        return await core.engine.call_async(lambda: _services.read_service(core.transport, name))

    async def services(self) -> list[Service]:
        """Returns all services that have live instances."""
        core = self._settings.get_core()
        return await core.engine.call_async(lambda: _services.read_services(core.transport))

    def watch_service(self, name: str) -> AsyncWatch[Service]:
        """Yields the instances of a service now and after changes. Changes in quick succession may be combined."""
        return AsyncWatch(self._settings.get_core().subscribe(lambda transport: _services.watch_service(transport, name)))

    def join(self, name: str, *, own_messages: bool = True, updates: bool = True, timeout: float | None = None) -> Pending[AsyncGroup]:
        """Joins a process group. Use it with `async with`, or await it and close the group yourself."""

        async def join() -> AsyncGroup:
            core = self._settings.get_core()
            return AsyncGroup(
                await core.engine.call_async(
                    lambda: core.join(name, own_messages=own_messages, updates=updates, timeout=timeout), core.leave
                )
            )

        return Pending(join())

    async def members(self, group: str) -> dict[Member, Process | None]:
        """Returns the members of a group with their hosts, processes and labels."""
        core = self._settings.get_core()
        return await core.engine.call_async(lambda: core.read_members(group))

    async def view(self) -> View:
        """Returns the current regular view. Before a daemon's first view, the result has no members."""
        return (await self.quorum()).view

    async def quorum(self) -> Quorum:
        """Returns the quorum state. An isolated node may not have noticed yet, so use a lock for mutual exclusion."""
        core = self._settings.get_core()
        return await core.engine.call_async(core.read_quorum)

    def watch_views(self) -> AsyncWatch[View]:
        """Yields the current view and every later one."""
        return AsyncWatch(self._settings.get_core().subscribe(_views.watch_views))

    def watch_quorum(self) -> AsyncWatch[Quorum]:
        """Yields the current quorum state and every later one."""
        return AsyncWatch(self._settings.get_core().subscribe(_views.watch_quorum))

    async def close(self) -> None:
        """Ends all waits and watches and leaves all groups. Locks that are still held are lost, and are freed when the lease expires."""
        if core := self._settings.close():
            await core.engine.call_async(core.close)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _acquire(self, request: _wire.LockAcquire, timeout: float | None, *, election: bool = False) -> AsyncHeldLock | None:
        core = self._settings.get_core()
        grant = await core.engine.call_async(lambda: core.acquire(request, timeout, election=election), _core.release)
        return AsyncHeldLock(grant) if grant else None
