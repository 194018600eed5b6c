"""Server streams that continue across reconnections. Only the engine runs this module."""

import asyncio
import logging
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Generic, TypeVar

from . import _engine, _wire
from ._deadline import Changes
from ._errors import MembershipError, UnavailableError
from ._transport import Response, Retry, Transport

Item = TypeVar("Item")


class Subscription(Generic[Item]):
    """Reads a response only when the application waits for an item. The application takes items from `items` on its own thread."""

    def __init__(
        self,
        transport: Transport,
        method: str,
        response: type[Response],
        create_request: Callable[[], _wire.Message],
        extract: Callable[[Response], Awaitable[Iterable[Item]]],
        mark_stale: Callable[[], Iterable[Item]] = tuple,
    ) -> None:
        self.engine = transport.engine
        self.items: deque[Item] = deque()
        self.is_closed = False
        self._transport = transport
        self._method = method
        self._response: type[Any] = response
        self._create_request = create_request
        self._extract: Callable[[Any], Awaitable[Iterable[Item]]] = extract
        self._mark_stale = mark_stale
        self._changes = Changes()
        self._is_wanted = False
        self._failure: Exception | None = None
        self._reader: asyncio.Task[None] | None = None

    async def fill(self) -> None:
        """Waits until there is an item, or the subscription has ended."""
        self._reader = self._reader or self.engine.start(self._run())
        self._is_wanted = not self.items
        self._changes.notify()
        await self._changes.wait_for(lambda: self.items or self.is_closed)
        if failure := self._failure:
            self._failure = None
            raise failure

    def stop(self) -> None:
        self.is_closed = True
        self._changes.notify()
        if self._reader:
            self._reader.cancel()

    async def close(self) -> None:
        self.stop()

    async def _run(self) -> None:
        retry = Retry(self._transport)
        while not self.is_closed:
            try:
                await self._read(retry)
            except Exception as error:
                if not isinstance(error, UnavailableError) or (delay := retry.next_delay()) is None:
                    self._failure = error if isinstance(error, MembershipError) else MembershipError(f"the watch failed with {error!r}")
                    self.stop()
                    return
                self._deliver(self._mark_stale())
                _engine.log(logging.INFO, f"Reconnecting a watch: {error}")
                await asyncio.sleep(delay)

    async def _read(self, retry: Retry) -> None:
        with await self._transport.open(self._method, self._response) as stream:
            stream.send(self._create_request())
            stream.finish()
            while True:
                await self._changes.wait_for(lambda: self._is_wanted)
                self._deliver(await self._extract(await stream.receive()))
                retry.reset()

    def _deliver(self, items: Iterable[Item]) -> None:
        self.items.extend(items)
        self._is_wanted = self._is_wanted and not self.items
        self._changes.notify()
