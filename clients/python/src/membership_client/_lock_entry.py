"""One lock request, as the engine and the application's handle share it."""

from collections.abc import Callable
from dataclasses import dataclass, field

from . import _wire
from ._deadline import Changes


@dataclass(eq=False)
class LockEntry:
    """One request, from its submission to its release. The application sets only `is_released`."""

    request: _wire.LockAcquire
    grant: _wire.LockGranted | None = None
    granted_at: float = 0
    coverage: int = _wire.LOCK_COVERAGE_UNSPECIFIED
    refusal: _wire.LockRefused | None = None
    written: bytes | None = None
    is_held: bool = False  # The lock has been handed to the application, whatever has happened since.
    is_released: bool = False
    is_lost: bool = False
    callbacks: list[Callable[[], object]] = field(default_factory=list)  # They run on the engine, and must not block.
    changes: Changes = field(default_factory=Changes)

    def add_callback(self, callback: Callable[[], object]) -> None:
        if self.is_lost:
            callback()
        else:
            self.callbacks.append(callback)

    def signal_loss(self) -> None:
        self.is_lost = self.is_held and not self.is_released
        self.changes.notify()
        for callback in self.callbacks if self.is_lost else ():
            callback()
