"""The engine's selector."""

import math
import select
import selectors
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from . import _green

if TYPE_CHECKING:
    from _typeshed import FileDescriptorLike

_READ, _WRITE = 1, 4  # POLLIN and POLLOUT, which eventlet removes from the select module.


class PollSelector(selectors.BaseSelector):
    """Uses the real poll(2). Green libraries replace the standard selectors, and a child would share an epoll instance with its parent."""

    def __init__(self) -> None:
        self._poll = _green.original(select.__name__, "poll")()
        self._keys: dict[Any, selectors.SelectorKey] = {}

    def register(self, fileobj: "FileDescriptorLike", events: int, data: Any = None) -> selectors.SelectorKey:
        descriptor = _to_descriptor(fileobj)
        key = self._keys[descriptor] = selectors.SelectorKey(fileobj, descriptor, events, data)
        self._poll.register(descriptor, (_READ if events & selectors.EVENT_READ else 0) | (_WRITE if events & selectors.EVENT_WRITE else 0))
        return key

    def unregister(self, fileobj: "FileDescriptorLike") -> selectors.SelectorKey:
        key = self._keys.pop(_to_descriptor(fileobj))
        self._poll.unregister(key.fd)
        return key

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        ready = []
        for descriptor, flags in self._poll.poll(None if timeout is None else math.ceil(max(timeout, 0) * 1000)):
            # An error wakes both directions.
            events = (selectors.EVENT_READ if flags & ~_WRITE else 0) | (selectors.EVENT_WRITE if flags & ~_READ else 0)
            ready.append((self._keys[descriptor], events & self._keys[descriptor].events))
        return ready

    def get_map(self) -> Mapping["FileDescriptorLike", selectors.SelectorKey]:
        return self._keys


def _to_descriptor(file: "FileDescriptorLike") -> int:
    return file if isinstance(file, int) else file.fileno()
