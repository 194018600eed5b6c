"""The lease of a lock session, on this process's monotonic clock."""

import math
import time

from . import _wire

_RENEWALS_PER_LEASE = 8
_INTERVAL_MIN = 0.02
_INTERVAL_MAX = 1.0
_COVERAGE_INTERVAL = 0.003
_MICROSECONDS = 1_000_000


class Lease:
    """The later of the ordinary lease and the one that the client has chosen.

    Each counts from when its renewal was sent, so no delay can extend it beyond the time that the daemon assumes. Any thread may read
    `remaining`.
    """

    def __init__(self) -> None:
        self._started_at = 0.0
        self.duration = 0.0
        self._ordinary_until = 0.0
        self._chosen_until = 0.0
        self._chosen_duration = 0.0
        self._expires_at = 0.0  # One attribute, so that other threads never combine an old and a new value.
        self.chosen_name = ""  # The name under which the locks of the chosen lease can be reclaimed.
        self.awaits_coverage = False  # A grant waits for the chosen lease.
        self._asked_at = -math.inf
        self._unanswered = 0

    @property
    def remaining(self) -> float:
        now = time.monotonic()  # First, so that a pause of the reader cannot make a renewed lease look expired.
        return max(self._expires_at - now, 0)

    @property
    def has_chosen(self) -> bool:
        """Whether the chosen lease is valid and covers all locks in use."""
        return time.monotonic() < self._chosen_until

    @property
    def is_half_over(self) -> bool:
        return self._ordinary_until - time.monotonic() < self.duration / 2

    @property
    def until_renewal(self) -> float:
        # Requests to a frozen daemon only pile up.
        interval = _INTERVAL_MAX if self._unanswered > 2 * _RENEWALS_PER_LEASE else self._interval
        if self.awaits_coverage and not self._unanswered:
            interval = _COVERAGE_INTERVAL
        return max(self._asked_at + interval - time.monotonic(), 0)

    def ask(self) -> int:
        """Records a renewal request, and returns the timestamp for the daemon to echo."""
        self._asked_at = time.monotonic()
        self._unanswered += 1
        return int(self._asked_at * _MICROSECONDS)

    def renew(self, response: _wire.LockTime) -> None:
        self._started_at, self.duration, self._unanswered = response.sent / _MICROSECONDS, response.run_ms / 1000, 0
        self._ordinary_until = self._started_at + self.duration
        self.chosen_name = response.chosen_lease or self.chosen_name
        if response.chosen_run_ms:
            self._chosen_duration = response.chosen_run_ms / 1000
            self._chosen_until = self._started_at + self._chosen_duration
        self._expires_at = max(self._ordinary_until, self._chosen_until)

    def discard_chosen(self) -> None:
        """Stops relying on the chosen lease until its next renewal, because a lock that it does not cover is about to be used."""
        self._chosen_until, self._expires_at = 0, self._ordinary_until

    def extend_for_restart(self, response: _wire.LockTime) -> None:
        """Accepts a restart lease. `duration` and the renewal interval stay those of an ordinary lease."""
        self.duration = response.ordinary_run_ms / 1000
        self._expires_at = self._ordinary_until = response.sent / _MICROSECONDS + response.run_ms / 1000

    def renew_if_fresh(self, response: _wire.LockTime) -> bool:
        """Ends the reclaiming under a long lease, provided that the new lease leaves enough time for its own renewal."""
        self._unanswered = 0
        is_fresh = time.monotonic() - response.sent / _MICROSECONDS < response.run_ms / 1000 / 2
        if is_fresh:
            self.renew(response)
        return is_fresh

    def covers(self, granted_at: float, *, by_chosen: bool) -> bool:
        """Returns whether a new grant is usable. On the remainder of an old lease, the lock would be lost at once."""
        now = time.monotonic()
        if by_chosen and self._chosen_until - now > self._chosen_duration / 2:
            return True
        return self._ordinary_until - now > self._interval and not (self.is_half_over and self._started_at < granted_at)

    @property
    def _interval(self) -> float:
        return min(max(self.duration / _RENEWALS_PER_LEASE, _INTERVAL_MIN), _INTERVAL_MAX)
