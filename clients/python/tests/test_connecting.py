"""Discovery, and the errors for wrong arguments and missing daemons."""

import os
import socket
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from membership_client import Client, DeniedError, MembershipError, Tls, UnavailableError, _endpoints
from support import LIMIT, background


class Connecting(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, {"XDG_STATE_HOME": str(self.folder)}, clear=True))
        self.client = self.enterContext(Client(f"unix://{self.folder}/api.sock"))

    def test_development_socket_is_chosen_only_outside_a_cluster_node(self):
        self.enterContext(mock.patch.object(_endpoints, "CLUSTER_NODE_PATHS", [self.folder / "run"]))
        self.assertEqual(_endpoints.SYSTEM_SOCKET, _endpoints.discover())
        development = self.folder / f"membership/dev-{os.geteuid()}/api.sock"
        development.parent.mkdir(parents=True)
        development.touch()
        self.assertEqual(str(development), _endpoints.discover())
        with mock.patch.dict(os.environ, MBR_SOCKET="./other.sock"):
            self.assertEqual("./other.sock", _endpoints.discover())
        (self.folder / "run").mkdir()
        self.assertEqual(_endpoints.SYSTEM_SOCKET, _endpoints.discover())

    def test_first_use_without_a_daemon_fails_with_advice(self):
        client = self.client
        for use in client.view, lambda: client.lock("a"), lambda: client.join("a"), lambda: next(client.watch_views()):
            self.assertRaisesRegex(UnavailableError, "no socket at .*membershipd --dev", use)

    def test_server_of_another_user_is_refused(self):
        server = self.enterContext(socket.socket(socket.AF_UNIX))
        server.bind(f"{self.folder}/api.sock")
        server.listen()
        with mock.patch("socket.socket.getsockopt", return_value=_endpoints._PEER_CREDENTIALS.pack(1, os.geteuid() + 1, 0)):
            self.assertRaisesRegex(DeniedError, "trusted_users", self.client.view)

    def test_wrong_arguments_are_rejected(self):
        for endpoint in "", "api.sock", "http://localhost", "https://localhost:7801":
            self.assertRaises(ValueError, Client, endpoint)
        for options in {"lease": -1}, {"lease": float("inf")}, {"label": "a\x1b[2J"}, {"label": "é" * 65}:
            self.assertRaises(ValueError, Client, **options)
        for arguments in ("a/b", "value"), ("", "value"), ("web", ""), ("web", "x" * 257):
            self.assertRaises(ValueError, self.client.register, *arguments)
        for options in {"name": ""}, {"name": "é" * 128}, {"slots": 0}, {"slots": 2, "shared": True}, {"timeout": -1}:
            self.assertRaises(ValueError, self.client.lock, **{"name": "a", **options})

    def test_server_that_does_not_speak_grpc_is_reported(self):
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        with Client(f"http://127.0.0.1:{server.getsockname()[1]}") as client:
            view = background(client.view)
            self.enterContext(server.accept()[0]).sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            self.assertRaisesRegex(UnavailableError, "does not speak gRPC", view.result, LIMIT)

    def test_unusable_tls_file_is_reported(self):
        port = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        for source, message in (self.folder / "missing.pem", "cannot read the TLS ca.*missing.pem"), (b"", "not in PEM format"):
            with Client(f"https://127.0.0.1:{port}", tls=Tls(source, source, source)) as client:
                self.assertRaisesRegex(MembershipError, message, client.view)
