"""An instance of a service that this process has registered."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Self

from . import _engine, _services, _wire
from ._deadline import Deadline
from ._errors import ClosedError, LockLostError, MembershipError, TimedOutError
from ._grant import Grant
from ._transport import Transport

_LISTING_POLL_SECONDS = 0.002


class Registration:
    """A registered instance, for both clients. After a loss, it is registered again by itself. No method blocks.

    Attributes:
        id: The instance's id.
        failure: The error because of which the instance could not be registered again, or None.
    """

    def __init__(self, transport: Transport, instance_id: str, value: str, acquire: Callable[[], Awaitable[Grant | None]]) -> None:
        self.id = instance_id
        self.failure: MembershipError | None = None
        self._transport = transport
        self._value = _services.encode_value(value)
        self._acquire = acquire
        self._grant: Grant | None = None
        self._keeper = transport.engine.start(self._keep_registered())

    @property
    def is_registered(self) -> bool:
        """Whether the instance is registered at this instant. False after a loss, until it has been registered again."""
        return self._grant is not None and self._grant.remaining > 0

    def update(self, value: str) -> None:
        """Replaces the instance's value, without waiting for the cluster."""
        self._value = _services.encode_value(value)
        self._transport.engine.post(self._write)

    def close(self) -> None:
        """Removes the instance."""
        self._transport.engine.post(self._keeper.cancel)
        if grant := self._grant:
            grant.release()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def _wait_until_listed(self, lock_name: str, timeout: float | None) -> None:
        deadline, request = Deadline(timeout), _wire.ListLocksRequest(name=lock_name)
        while not self._grant or not self._is_listed(await self._transport.call("LockService/ListLocks", request, _wire.ListLocksResponse)):
            if self._keeper.done():
                raise self.failure or ClosedError("the client is closed")
            if deadline.expired:
                raise TimedOutError(f"instance {self.id!r} was not registered within {timeout} s; `mbr lock list` shows the reason")
            await asyncio.sleep(_LISTING_POLL_SECONDS)

    def _is_listed(self, listing: _wire.ListLocksResponse) -> bool:
        token = self._grant.granted.token if self._grant else 0
        return any(status.value.startswith(_services.get_value_prefix(token)) for status in listing.locks)

    def _write(self) -> None:
        try:
            if self._grant:
                self._grant.write(_services.get_value_prefix(self._grant.granted.token) + self._value)
        except LockLostError:
            pass  # The value is written when the lock has been acquired again.

    async def _keep_registered(self) -> None:
        try:
            while grant := await self._acquire():
                self._grant = grant
                self._write()
                await grant.wait_for_loss(None)
        except ClosedError:
            pass  # The registration ends with its client.
        except MembershipError as error:
            self.failure = error
            if self._grant:
                _engine.log(logging.ERROR, f"Instance {self.id!r} cannot be registered again: {error}")
        finally:
            if self._grant:
                self._grant.release()
