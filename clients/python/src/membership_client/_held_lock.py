"""The application's handle of an acquired lock."""

from collections.abc import Callable
from typing import Self

from . import _wire
from ._errors import LockLostError
from ._lock_session import LockEntry, LockSession

_VALUE_BYTES_MAX = 256


class LossSignal:
    """Set when a lock is lost, before another client can acquire it. Reads like a `threading.Event`. A release does not set it."""

    def __init__(self, session: LockSession, entry: LockEntry) -> None:
        self._session = session
        self._entry = entry

    def is_set(self) -> bool:
        """Reads the clock, so the result is correct even if the process was frozen and no other thread has run since."""
        return self._session.remaining(self._entry) == 0 and not self._entry.is_released

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or the timeout has passed, and returns whether it is lost."""
        return self.is_set() or self._entry.lost.wait(timeout) or self.is_set()

    def add_callback(self, callback: Callable[[], object]) -> None:
        """Calls the function on its own thread when the lock is lost, or now if it has been lost."""
        self._session.add_callback(self._entry, callback)

    def __bool__(self) -> bool:
        return self.is_set()


class HeldLock:
    """An acquired lock. Leaving its `with` block releases it, and raises LockLostError if it was lost meanwhile.

    Attributes:
        fencing_token: Greater than the token of every earlier holder in a conflicting mode. Exceeds 2**53: put it into JSON as a string.
        lost: The signal that the lock has been lost.
        value: The value that was last written to the lock.
        value_in_doubt: Whether a holder was lost after that write.
    """

    def __init__(self, session: LockSession, entry: LockEntry) -> None:
        assert entry.grant is not None
        self._session = session
        self._entry = entry
        self.name = entry.request.name
        self.fencing_token = entry.grant.token
        self.value = entry.grant.value
        self.value_in_doubt = entry.grant.in_doubt
        self.lost = LossSignal(session, entry)

    @property
    def remaining(self) -> float:
        """The seconds left on the lease. 0 after the lock's loss or release."""
        return self._session.remaining(self._entry)

    def check(self) -> None:
        """Raises LockLostError unless the lock is still held."""
        if self.remaining == 0:
            reason = "it was released" if self._entry.is_released else self._session.failure or "it belongs to the parent process"
            raise LockLostError(f"lock {self.name!r} is no longer held: {reason}")

    def write(self, value: bytes) -> None:
        """Stores up to 256 bytes with an exclusive lock, for observers and the next holder. Does not wait for the cluster."""
        request = self._entry.request
        if len(value) > _VALUE_BYTES_MAX or request.mode != _wire.LOCK_MODE_EXCLUSIVE or request.slots > 1:
            raise ValueError(f"a lock value needs an exclusive lock, and has at most {_VALUE_BYTES_MAX} bytes")
        self.check()
        self._session.write(self._entry, value)
        self.value, self.value_in_doubt = value, False

    def release(self) -> None:
        """Releases the lock without waiting for the cluster. Does nothing after a loss or an earlier release."""
        self._session.release(self._entry)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        self.release()
        if error_type is None and self.lost.is_set():
            self.check()

    def __repr__(self) -> str:
        return f"HeldLock(name={self.name!r}, fencing_token={self.fencing_token})"
