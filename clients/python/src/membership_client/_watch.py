"""The blocking iterator over a subscription."""

import weakref
from typing import Generic, Self

from ._subscription import Item, Subscription


class WatchBase(Generic[Item]):
    """Owns the subscription of a blocking or asynchronous watch."""

    def __init__(self, subscription: Subscription[Item]) -> None:
        self._subscription = subscription
        # Leaving a `for` loop over a watch closes the connection at once.
        self._stop = weakref.finalize(self, subscription.engine.post, subscription.stop)

    def close(self) -> None:
        self._subscription.is_closed = True
        self._stop()


class Watch(WatchBase[Item]):
    """An iterator over a state and its changes, for one thread. Closing the watch or its client, from any thread, ends the iteration."""

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Item:
        subscription = self._subscription
        while not subscription.is_closed:
            if subscription.items:
                return subscription.items.popleft()
            subscription.engine.call(subscription.fill)
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
