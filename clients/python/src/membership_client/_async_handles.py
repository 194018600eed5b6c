"""The handles that the asyncio client returns."""

import asyncio
from collections.abc import Callable, Coroutine, Generator
from contextlib import AbstractAsyncContextManager
from types import TracebackType
from typing import Any, Self, TypeVar

from . import _checkpoint_calls, _engine
from ._deadline import Deadline
from ._errors import ClosedError
from ._grant import Grant
from ._group_session import GroupSession
from ._group_updates import GroupUpdate, Position
from ._held_checkpoint import AsyncHeldCheckpoint
from ._held_lock import HeldLockBase
from ._subscription import Item
from ._watch import WatchBase

Handle = TypeVar("Handle", bound=AbstractAsyncContextManager[Any])


class Pending(Coroutine[Any, Any, Handle]):
    """A coroutine whose result can also be entered directly: `async with client.lock(name) as held`."""

    def __init__(self, work: Coroutine[Any, Any, Handle]) -> None:
        self._work = work

    def __await__(self) -> Generator[Any, None, Handle]:
        return self._work.__await__()

    def send(self, value: Any) -> Any:
        return self._work.send(value)

    def throw(self, *error: Any) -> Any:
        return self._work.throw(*error)

    def close(self) -> None:
        self._work.close()

    async def __aenter__(self) -> Handle:
        self._handle = await self._work
        await self._handle.__aenter__()
        return self._handle

    async def __aexit__(self, error_type: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        await self._handle.__aexit__(error_type, error, traceback)


class AsyncLossSignal:
    """Set when a lock is lost, before another client can acquire it. Reads like an `asyncio.Event`. A release does not set it."""

    def __init__(self, grant: Grant) -> None:
        self._grant = grant

    def is_set(self) -> bool:
        """Reads the clock, so the result is correct even if the event loop was blocked."""
        return self._grant.is_lost

    async def wait(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or the timeout has passed, and returns whether it is lost."""
        if not self.is_set():
            await self._grant.engine.call_async(lambda: self._grant.wait_for_loss(timeout))
        return self.is_set()

    def add_callback(self, callback: Callable[[], object]) -> None:
        """Calls the function on the current event loop when the lock is lost, or soon if it has been lost."""
        self._grant.on_loss(_engine.call_in_current_loop(callback))

    def __bool__(self) -> bool:
        return self.is_set()


class AsyncHeldLock(HeldLockBase):
    """An acquired lock, with the members of `HeldLock`. A loss cancels its `async with` block, which then raises LockLostError."""

    def __init__(self, grant: Grant) -> None:
        super().__init__(grant)
        self.lost = AsyncLossSignal(grant)
        self._task: asyncio.Task[Any] | None = None
        self._earlier_cancellations = 0
        self._has_cancelled = False

    async def open_checkpoint(self) -> AsyncHeldCheckpoint:
        """Opens the checkpoint that has this exclusive lock's name, creating it if needed. It survives a restart of all nodes."""
        return AsyncHeldCheckpoint(await self._grant.engine.call_async(lambda: _checkpoint_calls.open_checkpoint(self._grant)))

    async def __aenter__(self) -> Self:
        self._task = asyncio.current_task()
        self._earlier_cancellations = self._task.cancelling() if self._task else 0
        self.lost.add_callback(self._cancel_block)
        return self

    async def __aexit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        task, self._task = self._task, None
        self.release()
        is_only_cause = task is not None and self._has_cancelled and task.uncancel() <= self._earlier_cancellations
        if self.lost.is_set() and (error_type is None or (error_type is asyncio.CancelledError and is_only_cause)):
            self.check()

    def _cancel_block(self) -> None:
        if self._task:
            self._has_cancelled = self._task.cancel()


class AsyncWatch(WatchBase[Item]):
    """An asynchronous iterator over a state and its changes. A cancelled wait loses no item. Closing it or its client ends it."""

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Item:
        subscription = self._subscription
        while not subscription.is_closed:
            if subscription.items:
                return subscription.items.popleft()
            await subscription.engine.call_async(subscription.fill)
        raise StopAsyncIteration

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class AsyncGroup:
    """A joined process group, with the methods of `Group` as coroutines. A cancelled `receive` loses no update."""

    def __init__(self, session: GroupSession) -> None:
        self.name = session.name
        self._session = session

    async def send(self, payload: bytes | str, *, safe: bool = False, timeout: float | None = 30, traceparent: str = "") -> Position:
        """Sends a message and waits for its position in the total order. A cancelled send may still be delivered."""
        return await self._session.engine.call_async(lambda: self._session.send(payload, traceparent, safe=safe, timeout=timeout))

    async def receive(self, timeout: float | None = None) -> GroupUpdate:
        """Waits for the next update. Raises TimedOutError, or ClosedError once the group is closed."""
        deadline = Deadline(timeout)
        while (update := self._session.take()) is None:
            await self._session.engine.call_async(lambda: self._session.wait_for_update(deadline, timeout))
        return update

    async def close(self) -> None:
        """Leaves the group and discards unread updates."""
        if not self._session.engine.is_inherited:
            await self._session.engine.call_async(self._session.close)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> GroupUpdate:
        try:
            return await self.receive()
        except ClosedError:
            raise StopAsyncIteration from None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
