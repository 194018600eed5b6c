"""The lease of a lock session, on this process's monotonic clock."""

import math
import time

from . import _wire

_RENEWALS_PER_LEASE = 8
_INTERVAL_MIN = 0.02
_INTERVAL_MAX = 1.0
_MICROSECONDS = 1_000_000


class Lease:
    """Counts from when a renewal was sent, so no delay can extend it beyond the time that the daemon assumes."""

    def __init__(self) -> None:
        self._started_at = 0.0
        self.duration = 0.0
        self._expires_at = 0.0
        self._asked_at = -math.inf
        self._unanswered = 0

    @property
    def remaining(self) -> float:
        return max(self._expires_at - time.monotonic(), 0)

    @property
    def is_half_over(self) -> bool:
        return self.remaining < self.duration / 2

    @property
    def until_renewal(self) -> float:
        # Requests to a frozen daemon only pile up.
        interval = _INTERVAL_MAX if self._unanswered > 2 * _RENEWALS_PER_LEASE else self._interval
        return max(self._asked_at + interval - time.monotonic(), 0)

    def ask(self) -> int:
        """Records a renewal request, and returns the timestamp for the daemon to echo."""
        self._asked_at = time.monotonic()
        self._unanswered += 1
        return int(self._asked_at * _MICROSECONDS)

    def renew(self, response: _wire.LockTime) -> None:
        self._started_at, self.duration, self._unanswered = response.sent / _MICROSECONDS, response.run_ms / 1000, 0
        self._expires_at = self._started_at + self.duration

    def extend_for_restart(self, response: _wire.LockTime) -> None:
        """Accepts a restart lease. `duration` and the renewal interval stay those of an ordinary lease."""
        self.duration = response.ordinary_run_ms / 1000
        self._expires_at = response.sent / _MICROSECONDS + response.run_ms / 1000

    def renew_if_fresh(self, response: _wire.LockTime) -> bool:
        """Replaces a restart lease, provided that the new lease leaves enough time for its own renewal."""
        self._unanswered = 0
        is_fresh = time.monotonic() - response.sent / _MICROSECONDS < response.run_ms / 1000 / 2
        if is_fresh:
            self.renew(response)
        return is_fresh

    def covers(self, granted_at: float) -> bool:
        """Returns whether a new grant is usable. On the remainder of an old lease, the lock would be lost at once."""
        return self.remaining > self._interval and not (self.is_half_over and self._started_at < granted_at)

    @property
    def _interval(self) -> float:
        return min(max(self.duration / _RENEWALS_PER_LEASE, _INTERVAL_MIN), _INTERVAL_MAX)
