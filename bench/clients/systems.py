"""The servers and the applications of the compared systems. The servers have their default timing."""

import os
import subprocess
import sys
from pathlib import Path

from network import NODES, address, succeeds

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
MBR = os.environ.get("MBR", f"{ROOT}/.build/current/mbr/mbr")
DAEMON = os.environ.get("MEMBERSHIPD", f"{ROOT}/.build/current/membershipd/membershipd")
DOTNET_APPLICATION = f"{ROOT}/tests/integration/Client.Tests/bin/Release/net10.0/Membership.Client.Tests.dll"


class Membership:
    activities = ("query", "watch", "group")

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        names = " ".join(f"--san {address(node)}" for node in NODES)
        certificates = (f"ca {action} --dir tls" for action in ("init", f"issue node --node {names}", "issue app"))
        for command in ("key generate --out cluster.key", *certificates):
            subprocess.run([MBR, *command.split()], cwd=folder, check=True, capture_output=True)
        nodes = "".join(f'  - {{ name: n{node}, id: {node}, links: ["{address(node)}:5405"] }}\n' for node in NODES)
        api = f'api: {{ tcp: "{address(0)}/24:7801", roles: {{ app: ["cert:app"] }} }}\n'
        (folder / "membership.yaml").write_text(f"cluster: clients\nkey_file: cluster.key\n{api}nodes:\n{nodes}")
        endpoints = ",".join(f"https://{address(node)}:7801" for node in NODES)
        tls = ["env", "MBR_TLS_CA=tls/ca.pem", "MBR_TLS_CERT=tls/app.pem", "MBR_TLS_KEY=tls/app.key"]
        self.applications = {
            "dotnet": [*tls, "dotnet", DOTNET_APPLICATION, "work", endpoints],
            "python": [*tls, f"PYTHONPATH={ROOT}/clients/python/src", sys.executable, "-uB", f"{HERE}/application.py", endpoints],
        }

    def server(self, node: int) -> list[str]:
        state = f"{self._folder}/n{node}"
        return [DAEMON, "--config", "membership.yaml", "--node", f"n{node}", "--state-dir", state, "--socket", f"{state}.sock"]

    def is_ready(self, node: int) -> bool:
        return succeeds(node, MBR, "check", "quorum", "--socket", f"{self._folder}/n{node}.sock")


class Etcd:
    activities = ("query", "watch")

    def __init__(self, folder: Path) -> None:
        program = f"{folder}/application"
        debian = {**os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "CGO_ENABLED": "0"}
        subprocess.run(["go", "build", "-o", program, HERE / "application.go"], env=debian, check=True)
        self.applications = {name: [program, ",".join(_url(node, 2379) for node in NODES)] for name in ("first", "second")}

    def server(self, node: int) -> list[str]:
        cluster = ",".join(f"n{each}={_url(each, 2380)}" for each in NODES)
        peers = [f"--{option}-peer-urls={_url(node, 2380)}" for option in ("listen", "initial-advertise")]
        clients = [f"--{option}-client-urls={_url(node, 2379)}" for option in ("listen", "advertise")]
        return ["etcd", f"--name=n{node}", f"--initial-cluster={cluster}", *peers, *clients]

    def is_ready(self, node: int) -> bool:
        return succeeds(node, "etcdctl", f"--endpoints={_url(node, 2379)}", "endpoint", "health")


def _url(node: int, port: int) -> str:
    return f"http://{address(node)}:{port}"
