"""A granted lock: what the blocking and the asyncio handle have in common. Any thread may use it."""

import logging
import weakref
from collections.abc import Callable

from . import _engine, _wire
from ._errors import LockLostError
from ._lock_entry import LockEntry
from ._lock_session import LockSession

VALUE_BYTES_MAX = 256


class Grant:
    def __init__(self, session: LockSession, entry: LockEntry) -> None:
        assert entry.grant is not None
        self.engine = session.engine
        self.transport = session.transport
        self.is_exclusive = entry.request.mode == _wire.LOCK_MODE_EXCLUSIVE and entry.request.slots <= 1
        self.name = entry.request.name
        self.granted = entry.grant
        self._session = session
        self._entry = entry
        self._finalizer: weakref.finalize[..., Grant] | None = None

    @property
    def remaining(self) -> float:
        return self._session.remaining(self._entry)

    @property
    def is_lost(self) -> bool:
        return self.remaining == 0 and not self._entry.is_released

    def check(self) -> None:
        if self.remaining > 0:
            return
        if self._entry.is_released:
            reason = "it was released"
        elif self.engine.is_inherited:
            reason = "it belongs to the parent process"
        else:
            reason = str(self._session.failure or "the lease expired without a renewal")
        raise LockLostError(f"lock {self.name!r} is no longer held: {reason}")

    def write(self, value: bytes) -> None:
        if not isinstance(value, bytes):
            raise TypeError(f"a lock value must be bytes, not {type(value).__name__}")
        if len(value) > VALUE_BYTES_MAX or not self.is_exclusive:
            raise ValueError(f"a lock value needs an exclusive lock, and has at most {VALUE_BYTES_MAX} bytes")
        self.check()
        self.engine.post(self._session.write, self._entry, value)

    def release(self) -> None:
        self._session.release(self._entry)

    def release_when_dropped(self) -> None:
        """For a handle that goes to a future, which may be abandoned before anyone has seen it."""
        self._finalizer = weakref.finalize(self, _release_dropped, self._session, self._entry)
        self._finalizer.atexit = False  # type: ignore[misc]  # It is a property.

    def on_loss(self, callback: Callable[[], object]) -> None:
        """Runs a callback on the engine when the lock is lost. It must not block."""
        if self._finalizer:
            self._finalizer.detach()  # The application works under the lock, even if it keeps no handle.
        if self.engine.is_inherited:
            callback()
        self.engine.post(self._entry.add_callback, callback)

    async def wait_for_loss(self, timeout: float | None) -> None:
        """Runs on the engine."""
        await self._entry.changes.wait_for(lambda: self._entry.is_lost, timeout)

    async def wait_for_end(self) -> None:
        """Runs on the engine."""
        await self._entry.changes.wait_for(lambda: self._entry.is_lost or self._entry.is_released)


def _release_dropped(session: LockSession, entry: LockEntry) -> None:
    if session.remaining(entry) > 0:
        session.release(entry)
        _engine.log(logging.WARNING, f"Lock {entry.request.name!r} was released, because its handle was dropped without a release.")
