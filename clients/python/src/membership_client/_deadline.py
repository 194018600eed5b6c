"""Timeouts that span several waits, and waits for a condition on the engine."""

import asyncio
import contextlib
import math
import time
from collections.abc import Callable


class Deadline:
    """A point on the monotonic clock. A timeout of None never expires."""

    def __init__(self, timeout: float | None) -> None:
        if timeout is not None and not timeout >= 0:
            raise ValueError(f"a timeout must be None or at least 0 seconds, not {timeout}")
        self._at = math.inf if timeout is None else time.monotonic() + timeout

    @property
    def remaining(self) -> float | None:
        """The seconds left, or None if there is no limit."""
        return None if self._at == math.inf else max(self._at - time.monotonic(), 0)

    @property
    def expired(self) -> bool:
        return time.monotonic() >= self._at


class Changes:
    """Wakes the tasks that wait for some state. Only the engine uses it."""

    def __init__(self) -> None:
        self._changed: asyncio.Event | None = None

    def notify(self) -> None:
        if self._changed:
            self._changed.set()
            self._changed = None

    async def wait_for(self, condition: Callable[[], object], timeout: float | None = None) -> bool:
        """Returns whether the condition holds, at the latest after the timeout."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                while not condition():
                    self._changed = self._changed or asyncio.Event()
                    await self._changed.wait()
        return bool(condition())
