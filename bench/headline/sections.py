"""Reads the output of each benchmark into the table of its section."""

import json
from collections.abc import Callable
from typing import Any

from measurement import RESULTS, read_output
from tables import Row, Table, format_cells

Json = dict[str, Any]


def read_tables() -> dict[str, Table]:
    return {
        "messaging": read_messaging(),
        "state": read_state(),
        "aspnet": read_aspnet(),
        "locks": read_locks(),
        "failover": read_failover(),
        "imports": read_imports(),
        "large-set": read_large_set(),
        "size": read_size(),
        "idle": read_idle(),
    }


def read_messaging() -> Table:
    ours = {"membership-cpg-native": "Membership, SDK", "bridge-native": "Membership, libcpg"}
    peers = {"corosync-rr": "corosync", "corosync": "corosync (no RR)"}
    cases = parse_json_lines((RESULTS / "messaging/rows.jsonl").read_text())
    if failed := [f"{case['system']} {case['kind']} {case['size']}" for case in cases if case["status"] != 0]:
        raise ValueError(f"clients of the messaging benchmark failed: {', '.join(failed)}")

    def collect(kind: str, size: int, figure: Callable[[list[Json]], float]) -> dict[str, list[float]]:
        return {
            column: [figure(case["nodes"]) for case in cases if (case["system"], case["kind"], case["size"]) == (system, kind, size)]
            for system, column in (ours | peers).items()
        }

    def get_rate(nodes: list[Json]) -> float:
        return float(min(node["messages_per_second"] for node in nodes))

    def get_latency(receiver: str, percentile: str) -> Callable[[list[Json]], float]:
        return lambda nodes: max(node[receiver][percentile] for node in nodes)

    rates = [
        Row(f"Messages/s of {name}, {senders}", collect(kind, size, get_rate), is_more_better=True)
        for kind, senders in [("one", "one sender"), ("all", "three senders")]
        for size, name in [(64, "64 B"), (1024, "1 KiB")]
    ]
    latencies = [
        Row("µs to the sender itself, p50", collect("steady", 64, get_latency("self_us", "p50"))),
        Row("µs to the other nodes, p50", collect("steady", 64, get_latency("other_us", "p50"))),
        Row("µs to the other nodes, p99", collect("steady", 64, get_latency("other_us", "p99"))),
    ]
    return Table(list(ours.values()), list(peers.values()), rates + latencies)


def read_state() -> Table:
    columns = ["Membership", "etcd", "Redis"]
    rows = [
        Row(line["measurement"], {name: [float(line[name])] for name in columns if line[name]}, "/s" in line["measurement"])
        for line in parse_markdown(read_output("state"))
    ]
    return Table(columns[:1], columns[1:], rows)


def read_aspnet() -> Table:
    rows = [
        Row(
            f"{line['instances']} instances: {line['measurement']}",
            {"Membership": line["membership"], "Redis": line["redis"]},
            "/s" in line["measurement"],
        )
        for line in parse_json_lines(read_output("aspnet"))
    ]
    return Table(["Membership"], ["Redis"], rows)


def read_locks() -> Table:
    columns = ["Membership", "etcd", "ZooKeeper", "single Redis"]
    rows = [
        Row(line["case"], {name: [float(line[f"{name} pairs/s"])] for name in columns}, is_more_better=True)
        for line in parse_markdown(read_output("locks"))
    ]
    return Table(columns[:1], columns[1:], rows)


def read_failover() -> Table:
    ours = {"membership-lan": "Membership, lan", "membership-fast": "Membership, fast"}
    peers = {
        "keepalived": "keepalived",
        "keepalived-fast": "keepalived (0.1 s adverts)",
        "ucarp": "ucarp",
        "heartbeat": "heartbeat",
        "pacemaker": "Pacemaker",
    }
    cases = json.loads(read_output("failover"))["cases"]

    def create_row(title: str, scenario: str, figure: str = "time_s") -> Row:
        selected = {(ours | peers)[case["system"]]: case for case in cases if case["row"] == scenario}
        unfinished = {column for column, case in selected.items() if figure == "two_owners_s" and any(case["ends_with_two_owners"])}
        return Row(title, {column: case[figure] for column, case in selected.items()}, lower_bounds=unfinished)

    rows = [
        create_row("The owner loses power", "power-off"),
        create_row("The owner's daemon freezes for 6 s", "frozen"),
        create_row("... time with two owners", "frozen", "two_owners_s"),
        create_row("A manual move", "moved"),
        create_row("The owner returns after a partition of 6 s", "heal"),
        create_row("... time with two owners", "heal", "two_owners_s"),
        create_row("The owner of 50 addresses loses power", "many-off"),
        create_row("The owner of a shared disk loses power", "disk-off"),
        create_row("The owner of a shared disk crashes, with the power on", "disk-crash"),
    ]
    return Table(list(ours.values()), list(peers.values()), rows)


def read_imports() -> Table:
    def create_row(title: str, benchmark: str) -> Row:
        samples: dict[str, list[float]] = {"Membership": [], "The original": []}
        for line in parse_markdown(read_output(benchmark)):
            samples["Membership" if line["system"].startswith("imported-") else "The original"].append(get_pause(line))
        return Row(title, samples)

    rows = [
        create_row("keepalived's master loses power", "keepalived-import"),
        create_row("heartbeat's owner stops cleanly, with `deadtime 10`", "heartbeat-import"),
    ]
    return Table(["Membership"], ["The original"], rows)


def read_large_set() -> Table:
    columns = {"imported-keepalived": "Membership", "keepalived": "keepalived"}
    titles = {"large-set-off": "The master loses power", "large-set-moved": "A planned move", "large-set-failback": "A failback"}
    cases = json.loads(read_output("large-set"))["cases"]
    rows = [
        Row(title, {columns[case["system"]]: case["time_s"] for case in cases if case["row"] == scenario})
        for scenario, title in titles.items()
    ]
    return Table(["Membership"], ["keepalived"], rows)


def format_disturbances() -> str:
    """Each cell has the client's pause and the harm in words, so this table has no ratio."""
    titles = {
        "switch-3": "The switch is silent for 3 s",
        "switch-6": "The switch is silent for 6 s",
        "cable-1": "The owner's cable is silent for 1 s",
        "cable-6": "The owner's cable is silent for 6 s",
        "pause-1": "The owner is paused for 1 s",
        "pause-6": "The owner is paused for 6 s",
        "two-failures": "Two idle nodes of five fall silent 0.5 s apart, for 6 s",
    }
    systems = ["Membership", "Pacemaker", "keepalived"]
    cells = {(line["disturbance"], line["system"]): describe_harm(line) for line in parse_markdown(read_output("disturbances"))}
    rows = [[title, *(cells[name, system.lower()] for system in systems)] for name, title in titles.items()]
    return format_cells(["", *systems], rows)


def describe_harm(line: dict[str, str]) -> str:
    counts = {"fencing": line["fencings"], "kill": line["kills"], "start": line["restarts"]}
    overlaps = line["two owners: address / exclusive / ordinary"].removesuffix(" s").split(" / ")
    harm = [f"{count} {name}{'' if count == '1' else 's'}" for name, count in counts.items() if count != "0"]
    harm += ["exclusive service interrupted"] if line["exclusive service"] == "interrupted" else []
    for name, seconds in zip(["address", "exclusive service", "ordinary service"], overlaps, strict=True):
        harm += [f"{name} twice for {seconds} s"] if float(seconds or 0) > 0 else []
    return ", ".join([f"{get_pause(line):.2f}", *harm])


def get_pause(line: dict[str, str]) -> float:
    return float(line["client's longest pause"].removesuffix(" s"))


def read_size() -> Table:
    columns = ["Membership", "corosync"]
    rows = [
        Row(f"{nodes} nodes: {title}", {name: read_scale(f"{name.lower()}-{nodes}", event, figure) for name in columns})
        for nodes in (3, 32)
        for title, event, figure in [
            ("formation, s", "formation", "seconds"),
            ("processor time per node for a kill, ms", "kill", "processor_ms"),
            ("a killed node is excluded, s", "kill", "seconds"),
            ("a frozen node is excluded, s", "freeze", "seconds"),
        ]
    ]
    return Table(columns[:1], columns[1:], rows)


def read_idle() -> Table:
    def add_up(benchmark: str, programs: list[str], figure: str) -> list[float]:
        return [sum(read_scale(benchmark, f"idle {program}", figure)[0] for program in programs)]

    systems = {
        "Membership": ("membership-3", ["membershipd", "membership-keep"]),
        "corosync and Pacemaker": ("pacemaker-3", ["corosync", "pacemaker"]),
    }
    rows = [
        Row(title, {name: add_up(benchmark, programs, figure) for name, (benchmark, programs) in systems.items()})
        for title, figure in [("% of a core", "core_percent"), ("Resident MiB", "resident_mib"), ("Private MiB", "private_mib")]
    ]
    return Table(["Membership"], ["corosync and Pacemaker"], rows)


def read_scale(benchmark: str, event: str, figure: str) -> list[float]:
    [result] = [line for line in parse_json_lines(read_output(benchmark)) if line["event"] == event]
    return [sample[figure] for sample in result["samples"]]


def parse_json_lines(text: str) -> list[Json]:
    return [json.loads(line) for line in text.splitlines()]


def parse_markdown(text: str) -> list[dict[str, str]]:
    """Returns the rows of the only table in the text, each with its cells by heading."""
    headings, _, *rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in text.splitlines() if line.startswith("|")]
    return [dict(zip(headings, row, strict=True)) for row in rows]
