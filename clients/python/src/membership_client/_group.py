"""The blocking handle of a process group."""

from typing import Self

from ._deadline import Deadline
from ._errors import ClosedError
from ._group_session import GroupSession
from ._group_updates import GroupUpdate, Position


class Group:
    """A joined process group, from `Client.join`. Iterating yields its updates until it is closed. Thread-safe."""

    def __init__(self, session: GroupSession) -> None:
        self.name = session.name
        self._session = session

    def send(self, payload: bytes | str, *, safe: bool = False, timeout: float | None = 30, traceparent: str = "") -> Position:
        """Sends a message and waits for its position in the total order. Raises SendError if it has none.

        A `safe` message is delivered only after all nodes of the view have received it. Text is encoded as UTF-8.
        `traceparent` is a W3C trace context, which the receivers get beside the payload.
        """
        return self._session.engine.call(lambda: self._session.send(payload, traceparent, safe=safe, timeout=timeout))

    def receive(self, timeout: float | None = None) -> GroupUpdate:
        """Waits for the next update. Raises TimedOutError, or ClosedError once the group is closed."""
        deadline = Deadline(timeout)
        while (update := self._session.take()) is None:
            self._session.engine.call(lambda: self._session.wait_for_update(deadline, timeout))
        return update

    def close(self) -> None:
        """Leaves the group and discards unread updates."""
        if not self._session.engine.is_inherited:
            self._session.engine.call(self._session.close)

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
