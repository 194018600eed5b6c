"""Timeouts that span several waits."""

import math
import threading
import time


class Deadline:
    """A point on the monotonic clock. A timeout of None never expires."""

    def __init__(self, timeout: float | None) -> None:
        if timeout is not None and not timeout >= 0:
            raise ValueError(f"a timeout must be None or at least 0 seconds, not {timeout}")
        self._at = math.inf if timeout is None else time.monotonic() + timeout

    @property
    def remaining(self) -> float | None:
        """The seconds left, as the waits of `threading` accept them."""
        left = max(self._at - time.monotonic(), 0)
        return left if left < threading.TIMEOUT_MAX else None

    @property
    def expired(self) -> bool:
        return time.monotonic() >= self._at
