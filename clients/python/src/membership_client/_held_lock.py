"""The application's handle of an acquired lock."""

import threading
from collections.abc import Callable
from typing import Self

from . import _checkpoint_calls, _green
from ._grant import Grant
from ._held_checkpoint import HeldCheckpoint


class LossSignal:
    """Set when a lock is lost, before another client can acquire it. Reads like a `threading.Event`. A release does not set it."""

    def __init__(self, grant: Grant) -> None:
        self._grant = grant

    def is_set(self) -> bool:
        """Reads the clock, so the result is correct even if the process was frozen and no other thread has run since."""
        return self._grant.is_lost

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or the timeout has passed, and returns whether it is lost."""
        if not self.is_set() and not self._grant.engine.is_inherited:
            self._grant.engine.call(lambda: self._grant.wait_for_loss(timeout))
        return self.is_set()

    def add_callback(self, callback: Callable[[], object]) -> None:
        """Calls the function on its own thread when the lock is lost, or now if it has been lost."""
        if _green.find_library():  # The engine's thread cannot start a greenlet of the application's hub.
            _start_thread(lambda: self._call_after_loss(callback))
        else:
            self._grant.on_loss(lambda: _start_thread(callback))

    def __bool__(self) -> bool:
        return self.is_set()

    def _call_after_loss(self, callback: Callable[[], object]) -> None:
        if not self._grant.engine.is_inherited:
            self._grant.engine.call(self._grant.wait_for_end)
        if self.is_set():
            callback()


class HeldLockBase:
    """The members of an acquired lock that are the same for both clients, because they never wait."""

    def __init__(self, grant: Grant) -> None:
        self._grant = grant
        self.name = grant.name
        self.fencing_token = grant.granted.token
        self.value = grant.granted.value
        self.value_in_doubt = grant.granted.in_doubt

    @property
    def remaining(self) -> float:
        """The seconds left on the lease. 0 after the lock's loss or release."""
        return self._grant.remaining

    def check(self) -> None:
        """Raises LockLostError unless the lock is still held."""
        self._grant.check()

    def write(self, value: bytes) -> None:
        """Stores up to 256 bytes with an exclusive lock, for observers and the next holder. Does not wait for the cluster."""
        self._grant.write(value)
        self.value, self.value_in_doubt = value, False

    def release(self) -> None:
        """Releases the lock without waiting for the cluster. Does nothing after a loss or an earlier release."""
        self._grant.release()

    def __repr__(self) -> str:
        return f"{type(self).__name__}(name={self.name!r}, fencing_token={self.fencing_token})"


class HeldLock(HeldLockBase):
    """An acquired lock. Leaving its `with` block releases it, and raises LockLostError if it was lost meanwhile.

    Attributes:
        fencing_token: Greater than the token of every earlier holder in a conflicting mode. Exceeds 2**53: put it into JSON as a string.
        lost: The signal that the lock has been lost.
        value: The value that was last written to the lock.
        value_in_doubt: Whether a holder was lost after that write.
    """

    def __init__(self, grant: Grant) -> None:
        super().__init__(grant)
        self.lost = LossSignal(grant)

    def open_checkpoint(self) -> HeldCheckpoint:
        """Opens the checkpoint that has this exclusive lock's name, creating it if needed. It survives a restart of all nodes."""
        return HeldCheckpoint(self._grant.engine.call(lambda: _checkpoint_calls.open_checkpoint(self._grant)))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        self.release()
        if error_type is None and self.lost.is_set():
            self.check()


def _start_thread(work: Callable[[], object]) -> None:
    threading.Thread(target=work, name="membership callback", daemon=True).start()
