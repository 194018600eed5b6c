"""The rule for leaving a daemon: it is silent while another responds, or it lacks quorum while another has it.

A client that is paused or cut off itself finds no better daemon, and therefore stays.
"""

import asyncio
import enum
from collections.abc import Callable, Sequence

from ._deadline import Deadline
from ._endpoints import Endpoint

_PATIENCE_SECONDS = 1  # How long a daemon may take to respond before others are preferred.
_QUORUM_GRACE_SECONDS = 0.25  # The members of a new view do not regain quorum at the same instant.


class Health(enum.IntEnum):
    SILENT = 0
    RESPONSIVE = 1
    QUORATE = 2


Probe = Callable[[Endpoint], "asyncio.Task[Health]"]


async def choose(current: Endpoint, endpoints: Sequence[Endpoint], probe: Probe) -> Endpoint | None:
    """Returns the daemon to use, which may be the current one, or None if none responds."""
    own = probe(current)
    if await _wait(own, _PATIENCE_SECONDS) == Health.QUORATE:
        return current
    index = endpoints.index(current)
    other, other_health = await _find_best([*endpoints[index + 1 :], *endpoints[:index]], probe)
    health = await own if own.done() or other is None else Health.SILENT
    if health == Health.RESPONSIVE and other_health == Health.QUORATE:
        await asyncio.sleep(_QUORUM_GRACE_SECONDS)
        health = await _wait(probe(current), _PATIENCE_SECONDS)
    if other_health > health:
        return other
    return None if health == Health.SILENT else current


async def _find_best(endpoints: Sequence[Endpoint], probe: Probe) -> tuple[Endpoint | None, Health]:
    """Probes all at once. Among equals, the first wins."""
    best, best_health, deadline = None, Health.SILENT, Deadline(_PATIENCE_SECONDS)
    for endpoint, probing in [(each, probe(each)) for each in endpoints]:
        if (health := await _wait(probing, deadline.remaining)) > best_health:
            best, best_health = endpoint, health
        if health == Health.QUORATE:
            break
    return best, best_health


async def _wait(probing: "asyncio.Task[Health]", seconds: float | None) -> Health:
    await asyncio.wait([probing], timeout=seconds)
    return probing.result() if probing.done() else Health.SILENT
