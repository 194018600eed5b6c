#!/usr/bin/python3
"""A command for "mbr lock run" that works for five seconds, and logs "NANOSECONDS HOST TOKEN working|done" to DIRECTORY/LOCK.log."""

import os
import socket
import sys
import time
from pathlib import Path

STEPS = 100
STEP_SECONDS = 0.05


def main() -> None:
    with Path(sys.argv[1], f"{os.environ['MBR_LOCK']}.log").open("ab", buffering=0) as log:
        for state in [*["working"] * STEPS, "done"]:
            log.write(f"{time.monotonic_ns()} {socket.gethostname()} {os.environ['MBR_LOCK_TOKEN']} {state}\n".encode())
            time.sleep(STEP_SECONDS)


if __name__ == "__main__":
    main()
