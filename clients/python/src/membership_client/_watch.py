"""Server streams that continue across reconnections."""

import logging
import threading
from collections.abc import Callable, Generator, Iterable
from typing import Any, Generic, Self, TypeVar

from . import _wire
from ._errors import UnavailableError
from ._transport import Response, Retry, Stream, Transport

Item = TypeVar("Item")
_log = logging.getLogger("membership_client")


class Watch(Generic[Item]):
    """An iterator over a state and its changes, for one thread. Closing the watch or its client, from any thread, ends the iteration."""

    def __init__(
        self,
        transport: Transport,
        method: str,
        response: type[Response],
        create_request: Callable[[], _wire.Message],
        extract: Callable[[Response], Iterable[Item]],
    ) -> None:
        # The generator must not refer to this object, so that leaving a `for` loop over a watch closes the connection at once.
        closed = self._closed = threading.Event()
        current: list[Stream[Any]] = []
        self._current = current

        def read() -> Generator[Item, None, None]:
            retry = Retry(transport)
            while not closed.is_set():
                try:
                    with Stream(transport, method, response) as stream:
                        current[:] = [stream]
                        stream.send(create_request())
                        stream.finish()
                        while not closed.is_set():
                            yield from extract(stream.receive())
                            retry.reset()
                except UnavailableError as error:
                    if closed.is_set():
                        return
                    if (delay := retry.next_delay()) is None:
                        raise
                    _log.info("Reconnecting a watch: %s", error)
                    closed.wait(delay)

        self._items = read()

    def close(self) -> None:
        self._closed.set()
        for stream in self._current:
            stream.cancel()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Item:
        return next(self._items)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class RevisionCursor:
    """The position of a view or quorum watch. Each incarnation (`boot`) of a daemon counts its revisions from 1."""

    def __init__(self) -> None:
        self.boot = ""
        self.revision = 0

    def advance(self, boot: str, revision: int) -> bool:
        """Returns whether a response holds a new record."""
        if boot and boot != self.boot:
            self.boot, self.revision = boot, 0
        is_new = revision > self.revision
        self.revision = max(revision, self.revision)
        return is_new
