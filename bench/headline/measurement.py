"""The commands of the headline run, and the files that keep their output."""

import os
import platform
import re
import subprocess
import textwrap
import time
from datetime import UTC, datetime
from pathlib import Path

RESULTS = Path(".build/headline")

_DOTNET = "dotnet run --no-build -c Release --project"
_SIZE = "--json --settle 5 --idle 0"

BENCHMARKS = {
    "messaging": "bench/peers/run.sh --rounds 3 --seconds 1.5 --warmup 0.7 --sizes 64,1024 "
    f"--systems corosync-rr,corosync,membership-cpg-native,bridge-native --out {RESULTS}/messaging",
    "state": f"{_DOTNET} bench/state",
    "aspnet": f"{_DOTNET} bench/aspnet -- --json",
    "locks": f"{_DOTNET} bench/locks -- --seconds 2 --rounds 3",
    "failover": f"{_DOTNET} bench/failover -- --json --rounds 5 --rows power-off,frozen,moved,heal,many-off,disk-off,disk-crash",
    "disturbances": f"{_DOTNET} bench/disturbances -- --parallel 3 --rows switch-3,switch-6,cable-1,cable-6,pause-1,pause-6,two-failures",
    "keepalived-import": f"{_DOTNET} bench/disturbances -- --rounds 3 --rows power-off --systems keepalived-pair,imported-keepalived-pair",
    "heartbeat-import": f"{_DOTNET} bench/disturbances -- --rounds 3 --rows stop --systems heartbeat,imported-heartbeat",
    "large-set": f"{_DOTNET} bench/failover -- --json --rounds 5 --parallel 1 --systems imported-keepalived,keepalived "
    "--rows large-set-off,large-set-moved,large-set-failback",
    "membership-3": "bench/scale/run.sh membership 3 --json",
    "corosync-3": f"bench/scale/run.sh corosync 3 --rounds 1 {_SIZE}",
    "pacemaker-3": "bench/scale/run.sh pacemaker 3 --rounds 0 --json",
    "membership-32": f"bench/scale/run.sh membership 32 {_SIZE}",
    "corosync-32": f"bench/scale/run.sh corosync 32 --rounds 1 {_SIZE}",
}


def measure(name: str) -> bool:
    """Runs a benchmark unless it has a result already, and returns whether it has one now."""
    result, partial = RESULTS / f"{name}.out", RESULTS / f"{name}.partial"
    if result.exists():
        return True
    RESULTS.mkdir(parents=True, exist_ok=True)
    print(f"{list(BENCHMARKS).index(name) + 1} of {len(BENCHMARKS)}: {BENCHMARKS[name]}", flush=True)
    began = time.monotonic()
    with partial.open("w") as output, (RESULTS / f"{name}.log").open("w") as log:
        code = subprocess.run(BENCHMARKS[name].split(), stdout=output, stderr=log, check=False).returncode
    seconds = time.monotonic() - began
    print(f"    {'done' if code == 0 else f'FAILED with code {code}'} after {seconds:.0f} s", flush=True)
    if code == 0:
        (RESULTS / f"{name}.seconds").write_text(f"{seconds:.0f}\n")
        partial.rename(result)
    return code == 0


def read_output(name: str) -> str:
    return (RESULTS / f"{name}.out").read_text()


def describe_run() -> str:
    """Returns the paragraph that names the date, the build and the host."""
    day = datetime.fromtimestamp(max(result.stat().st_mtime for result in RESULTS.glob("*.out")), UTC).date()
    minutes = sum(int((RESULTS / f"{name}.seconds").read_text()) for name in BENCHMARKS) / 60
    build = subprocess.run([os.environ["MBR"], "--version"], capture_output=True, text=True, check=True).stdout
    version = re.findall(r"\d+\.\d+\.\d+", build)[0]
    models = re.findall(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    system = platform.freedesktop_os_release()["PRETTY_NAME"]
    return textwrap.fill(
        f"The run of {day} measured the native programs of Membership {version}, and took {minutes:.0f} minutes. All nodes and clients "
        f"shared {os.cpu_count()} cores ({models[0] if models else platform.machine()}) under Linux {platform.release().split('-')[0]}. "
        f"The other systems are the packages of {system}.",
        width=120,
    )
