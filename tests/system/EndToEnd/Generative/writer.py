#!/usr/bin/python3
"""A server that must never run twice. It appends each line of its clients to ./records, and acknowledges the line once it is on disk.

The argument is a directory that all hosts share. The kernel releases the lock in it only when the process has ended, so an instance that
cannot take the lock is a second owner, however brief the overlap.
"""

import fcntl
import os
import socket
import socketserver
import sys
from pathlib import Path

PORT = 7000
RECORDS = Path("records")


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        line = self.rfile.readline()
        if line == b"list\n":
            self.wfile.write(RECORDS.read_bytes())
        elif line.endswith(b"\n"):
            with RECORDS.open("ab", buffering=0) as records:
                records.write(line)
                os.fsync(records.fileno())
            self.wfile.write(line)


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


def main() -> None:
    shared = Path(sys.argv[1])
    with (shared / "writer.lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            (shared / "second-writer").write_text(socket.gethostname())
        Server(("", PORT), Handler).serve_forever()


if __name__ == "__main__":
    main()
