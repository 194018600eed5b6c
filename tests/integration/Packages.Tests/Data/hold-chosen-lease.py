"""Acquires the lock "report" under a chosen lease of one hour, prints the lease's name and the fencing token, and exits without a release.

Usage: hold-chosen-lease.py SOCKET, with the Python SDK on the module path.
The client states no process id, so it counts as remote and its exit does not end the lease.
"""

import json
import os
import queue
import sys

import grpc
from membership_client import _wire


def main(socket: str) -> None:
    requests: queue.SimpleQueue[_wire.HoldRequest] = queue.SimpleQueue()
    requests.put(_wire.HoldRequest(hello=_wire.LockHello(lease_ms=3_600_000)))
    requests.put(_wire.HoldRequest(acquire=_wire.LockAcquire(request=1, name="report")))
    requests.put(_wire.HoldRequest(ask=_wire.LockAsk(sent=1)))
    hold = grpc.insecure_channel(f"unix:{socket}").stream_stream(
        "/membership.v1.LockService/Hold", _wire.HoldRequest.SerializeToString, _wire.HoldResponse.FromString
    )
    token, name = 0, ""
    for response in hold(iter(requests.get, None), timeout=60):
        token, name = response.granted.token or token, response.time.chosen_lease or name
        if token and response.time.chosen_run_ms:
            print(json.dumps({"name": name, "token": token}), flush=True)
            os._exit(0)  # An orderly end of the call would release the lock.
        if response.HasField("time"):
            requests.put(_wire.HoldRequest(ask=_wire.LockAsk(sent=1)))
    sys.exit("the call ended without a chosen lease")


if __name__ == "__main__":
    main(sys.argv[1])
