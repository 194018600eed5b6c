"""Records when each activity of the applications succeeded."""

import itertools
import threading
import time
from collections.abc import Iterable, Sequence

_STEADY_SECONDS = 1.5
_GAP_SECONDS = 0.5


class Progress:
    def __init__(self, activities: Sequence[str]) -> None:
        self._activities = activities
        self._successes: dict[str, list[float]] = {"leader": []}
        self._tokens: list[tuple[int, int]] = []

    def follow(self, application: str, lines: Iterable[str]) -> None:
        self._successes.update({f"{application} {activity}": [] for activity in self._activities})
        threading.Thread(target=self._read, args=(application, lines), daemon=True).start()

    def measure_pauses(self, since: float) -> dict[str, float]:
        """Returns the longest time without a success for each activity."""
        now, pauses = time.monotonic(), {}
        for activity, times in self._successes.items():
            marks = [since, *(each for each in times if each > since), now]
            pauses[activity] = max(later - earlier for earlier, later in itertools.pairwise(marks))
        return pauses

    def list_stalled(self) -> list[str]:
        return [activity for activity, pause in self.measure_pauses(time.monotonic() - _STEADY_SECONDS).items() if pause > _GAP_SECONDS]

    def count_leaders(self) -> int:
        return len({token for _, token in self._tokens})

    def have_leaders_overlapped(self) -> bool:
        tokens = [token for _, token in sorted(self._tokens)]
        return tokens != sorted(tokens)

    def _read(self, application: str, lines: Iterable[str]) -> None:
        for line in lines:
            activity, *proof = line.split()
            self._successes[activity if activity == "leader" else f"{application} {activity}"].append(time.monotonic())
            if proof:
                self._tokens.append((int(proof[0]), int(proof[1])))
