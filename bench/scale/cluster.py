"""The experiments on a running cluster. Times come from the daemons' own log timestamps."""

import signal
import time
from collections.abc import Callable
from dataclasses import astuple, dataclass, replace
from statistics import mean

from machine import Machine, Usage, read_usage
from systems import System, View

POLL_SECONDS = 0.25
AFTERMATH_SECONDS = 3
"""How long the cost of a view change is counted after the new view. It covers the failover, history writes and problem reports."""

STABLE_SECONDS = 3
"""The pause after a node has rejoined."""


@dataclass(frozen=True)
class Change:
    """One change of the membership. The processor time and the datagrams are means per node, and include the idle usage meanwhile."""

    seconds: float
    views: int
    processor_ms: float
    datagrams: float
    smallest_view: int
    survivor_restarts: int = 0
    """The starts of resources that the victim did not have, until it has rejoined."""


class Cluster:
    def __init__(self, system: System, machines: list[Machine], timeout: float) -> None:
        self._system = system
        self._machines = machines
        self._timeout = timeout
        self._views: dict[Machine, list[View]] = {machine: [] for machine in machines}

    def form(self) -> tuple[Change, float]:
        """Starts all daemons together. Returns the formation of the ring, and the seconds until all resources had started."""
        began = time.time()
        for machine in self._machines:
            machine.start(self._system.get_command(machine))
        self._wait_until("the resources to start", self._system.are_resources_running)
        resource_seconds = time.time() - began
        return self._measure_change(self._machines, began, (0, 0)), resource_seconds

    def fail(self, victim: Machine, fault: signal.Signals) -> Change:
        """Kills or freezes one daemon, measures the change on the others, and brings the daemon back."""
        survivors = [machine for machine in self._machines if machine is not victim]
        before = self._read_counters(survivors)
        starts = self._system.list_resource_starts()
        began = time.time()
        victim.daemon.send_signal(fault)
        change = self._measure_change(survivors, began, before)
        self._views[victim].clear()
        if fault == signal.SIGSTOP:
            victim.daemon.send_signal(signal.SIGCONT)
        else:
            victim.daemon.wait()
            victim.start(self._system.get_command(victim))
        self._wait_for_ring(self._machines)
        time.sleep(STABLE_SECONDS)
        owners = dict(starts)
        new_starts = self._system.list_resource_starts()[len(starts) :]
        return replace(change, survivor_restarts=sum(owners[resource] != victim.name for resource, _ in new_starts))

    def measure_idle(self, seconds: float) -> tuple[dict[str, Usage], int]:
        """Returns each program's mean usage per node during the period, and the number of views that a node installed meanwhile."""
        processes = [process for machine in self._machines for process in machine.list_processes()]
        programs = {prefix: [pid for pid, name in processes if name.startswith(prefix)] for prefix in self._system.process_names}
        before = {program: self._sum_usage(pids) for program, pids in programs.items()}
        began = time.time()
        time.sleep(seconds)
        after = {program: self._sum_usage(pids) for program, pids in programs.items()}
        usage = {program: replace(after[program], seconds=after[program].seconds - before[program].seconds) for program in programs}
        return usage, max(map(len, self._get_views_since(self._machines, began)))

    def _sum_usage(self, pids: list[int]) -> Usage:
        usages, nodes = [read_usage(pid) for pid in pids], len(self._machines)
        return Usage(*(sum(values) / nodes for values in zip(*map(astuple, usages), strict=True)))

    def _measure_change(self, members: list[Machine], began: float, before: tuple[float, float]) -> Change:
        self._wait_for_ring(members)
        time.sleep(AFTERMATH_SECONDS)
        self._wait_for_ring(members)
        seconds, datagrams = self._read_counters(members)
        views = self._get_views_since(members, began)
        return Change(
            seconds=max(each[-1].installed_at for each in views) - began,
            views=max(map(len, views)),
            processor_ms=1000 * (seconds - before[0]),
            datagrams=datagrams - before[1],
            smallest_view=min(view.member_count for each in views for view in each),
        )

    def _read_counters(self, members: list[Machine]) -> tuple[float, float]:
        seconds = mean(read_usage(machine.daemon.pid).seconds for machine in members)
        return seconds, mean(machine.count_sent_datagrams() for machine in members)

    def _get_views_since(self, members: list[Machine], began: float) -> list[list[View]]:
        for machine in members:
            if machine.daemon.poll() is not None:
                raise RuntimeError(f"the daemon of {machine.name} ended with code {machine.daemon.returncode}")
            self._views[machine] += filter(None, map(self._system.parse_view, machine.read_new_lines()))
        return [[view for view in self._views[machine] if view.installed_at >= began] for machine in members]

    def _wait_for_ring(self, members: list[Machine]) -> None:
        self._wait_until(
            f"a ring of {len(members)} nodes",
            lambda: all(views and views[-1].member_count == len(members) for views in self._get_views_since(members, 0)),
        )

    def _wait_until(self, description: str, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + self._timeout
        while not condition():
            if time.monotonic() > deadline:
                raise RuntimeError(f"waited {self._timeout:.0f} s for {description}")
            time.sleep(POLL_SECONDS)
