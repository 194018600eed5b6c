#!/usr/bin/env python3
"""record-client.py ADDRESS: sends numbered records to record-server without end, and prints those that it acknowledges."""

import itertools
import socket
import sys
import time

PAUSE_SECONDS = 0.5  # leaves the emulated guest time for the cluster


def main() -> None:
    numbers = itertools.count(time.time_ns())  # unique also if the client is restarted
    while True:
        try:
            with socket.create_connection((sys.argv[1], 7100), timeout=3) as connection, connection.makefile() as answers:
                for number in numbers:
                    connection.sendall(b"%d\n" % number)
                    answer = answers.readline()
                    if not answer.endswith("\n"):
                        raise ConnectionError("the server closed the connection")
                    print(answer, end="", flush=True)
                    time.sleep(PAUSE_SECONDS)
        except OSError as error:
            print(time.strftime("%T"), error, file=sys.stderr, flush=True)
            time.sleep(1)


main()
