"""Measures formation, idle usage and view changes of one cluster. Exits with 1 if a healthy node or its resource was harmed."""

import argparse
import json
import shutil
import signal
import sys
import tempfile
import time
from dataclasses import asdict
from pathlib import Path
from statistics import median

from cluster import Change, Cluster
from machine import Machine
from systems import Corosync, Membership, Pacemaker, System


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("bench/scale/run.sh", description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("system", choices=["membership", "corosync", "pacemaker"])
    parser.add_argument("nodes", type=int, help="3 to 64")
    parser.add_argument("--rounds", type=int, default=3, help="the number of kills, and of freezes")
    parser.add_argument("--settle", type=float, default=20, help="seconds between the formation and the idle measurement")
    parser.add_argument("--idle", type=float, default=20, help="seconds of the idle measurement; 0 skips it")
    parser.add_argument("--timing", default="lan", choices=["fast", "lan", "wan"], help="Membership's timing profile")
    parser.add_argument("--timeout", type=float, default=180, help="seconds to wait for a ring")
    parser.add_argument("--json", action="store_true", help="print one JSON object per result")
    parser.add_argument("--keep", action="store_true", help="keep the logs of a successful run")
    options = parser.parse_args()
    if not 3 <= options.nodes <= 64:
        parser.error("the number of nodes must be 3 to 64")
    if options.system == "pacemaker" and options.rounds > 0:
        parser.error("pacemaker is measured only while idle: add --rounds 0")
    return options


def report(options: argparse.Namespace, event: str, samples: list[dict[str, float]]) -> None:
    """Prints the median and the range of each figure."""
    if options.json:
        print(json.dumps({"system": options.system, "nodes": options.nodes, "event": event, "samples": samples}), flush=True)
        return
    figures = []
    for name in samples[0]:
        values = [round(sample[name], 2 if sample[name] < 20 else 0) for sample in samples]
        figures.append(f"{name} {median(values):g}" + (f" ({min(values):g}-{max(values):g})" if min(values) < max(values) else ""))
    print(f"{options.system}, {options.nodes} nodes, {event}: {', '.join(figures)}", flush=True)


def measure(options: argparse.Namespace, cluster: Cluster, machines: list[Machine]) -> bool:
    """Runs the experiments, and returns whether every healthy node stayed in the ring and kept its resources."""
    formation, resource_seconds = cluster.form()
    report(options, "formation", [{**asdict(formation), "resource_seconds": resource_seconds}])
    time.sleep(options.settle)
    is_stable = True
    if options.idle > 0:
        usage, views = cluster.measure_idle(options.idle)
        is_stable = views == 0
        for program, used in usage.items():
            figures = {"core_percent": 100 * used.seconds / options.idle, "resident_mib": used.mebibytes}
            report(options, f"idle {program}", [{**figures, "private_mib": used.private_mebibytes, "views": views}])
    for offset, (event, fault) in enumerate([("kill", signal.SIGKILL), ("freeze", signal.SIGSTOP)]):
        changes: list[Change] = []
        for number in range(options.rounds):
            changes.append(cluster.fail(machines[(number * len(machines) // options.rounds - offset) % len(machines)], fault))
            print(f"{event} {number + 1} of {options.rounds}: {changes[-1].seconds:.2f} s", file=sys.stderr)
        if changes:
            report(options, event, [asdict(change) for change in changes])
        is_stable &= all(change.smallest_view == len(machines) - 1 and change.survivor_restarts == 0 for change in changes)
    return is_stable


def create_system(options: argparse.Namespace, work: Path, machines: list[Machine]) -> System:
    if options.system == "membership":
        return Membership(work, machines, options.timing)
    return Corosync(work, machines) if options.system == "corosync" else Pacemaker(work, machines)


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    work = Path(tempfile.mkdtemp(prefix="membership-scale-"))
    machines = [Machine(number, work) for number in range(1, options.nodes + 1)]
    is_stable = False
    try:
        is_stable = measure(options, Cluster(create_system(options, work, machines), machines, options.timeout), machines)
    except RuntimeError as error:
        print(f"{options.system}, {options.nodes} nodes: {error}", file=sys.stderr)
    finally:
        for machine in machines:
            machine.kill_daemon()  # first on all nodes, so that they do not react to each other's end
        for machine in machines:
            machine.kill_all_processes()
        if is_stable and not options.keep:
            shutil.rmtree(work)
        else:
            print(f"the logs are in {work}", file=sys.stderr)
    return 0 if is_stable else 1


if __name__ == "__main__":
    sys.exit(main())
