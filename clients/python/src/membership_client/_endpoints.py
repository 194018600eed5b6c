"""The addresses of daemons: discovery, parsing and connecting."""

import os
import socket
import struct
import sys
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import grpc

from ._errors import DeniedError, MembershipError, UnavailableError

SYSTEM_SOCKET = "/run/membership/api.sock"
CLUSTER_NODE_PATHS = ("/run/membership", "/etc/membership/membership.yaml")

_TLS_VARIABLES = ("MBR_TLS_CA", "MBR_TLS_CERT", "MBR_TLS_KEY")
_PEER_CREDENTIALS = struct.Struct("iII")
_CONNECT_SECONDS = 5
_OPTIONS = [
    ("grpc.max_receive_message_length", 17 << 20),  # A payload of 16 MiB and its envelope.
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.enable_http_proxy", 0),
    ("grpc.enable_retries", 0),
    ("grpc.min_reconnect_backoff_ms", _CONNECT_SECONDS * 1000),  # gRPC uses this value as its connect timeout.
]
# Without pings, a watch or a group would wait forever for a host that has lost power.
_TCP_OPTIONS = [*_OPTIONS, ("grpc.keepalive_time_ms", 2000), ("grpc.keepalive_timeout_ms", 5000), ("grpc.http2.max_pings_without_data", 0)]


@dataclass(frozen=True, repr=False)
class Tls:
    """The credentials for mutual TLS. Each is PEM as bytes, or the path of a PEM file that is read again for every connection."""

    ca: str | os.PathLike[str] | bytes
    certificate: str | os.PathLike[str] | bytes
    key: str | os.PathLike[str] | bytes


@dataclass(frozen=True, eq=False)
class UnixEndpoint:
    path: str
    trusted_users: Collection[int]

    def open_channel(self) -> grpc.Channel:
        self._probe()
        # The default authority would be the path, which is not a valid host name.
        return grpc.insecure_channel(f"unix:{self.path}", [*_OPTIONS, ("grpc.default_authority", "localhost")])

    def _probe(self) -> None:
        """Checks the server's user on a separate connection, because grpcio does not expose its own."""
        try:
            with socket.socket(socket.AF_UNIX) as probe:
                probe.settimeout(_CONNECT_SECONDS)
                probe.connect(self.path)
                _, user, _ = _PEER_CREDENTIALS.unpack(probe.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _PEER_CREDENTIALS.size))
        except PermissionError as error:
            raise DeniedError(f"user {os.geteuid()} may not open {self}: grant this user a role in api.roles") from error
        except FileNotFoundError as error:
            raise UnavailableError(f"there is no socket at {self}: start the daemon (membershipd --dev), or set MBR_SOCKET") from error
        except OSError as error:
            raise UnavailableError(f"cannot connect to {self}: {error}") from error
        if user not in (0, os.geteuid(), *self.trusted_users):
            raise DeniedError(f"the server on {self} runs as user {user}: if that is intended, add the user to trusted_users")

    def __str__(self) -> str:
        return self.path


@dataclass(frozen=True, eq=False)
class TcpEndpoint:
    authority: str
    tls: Tls | None

    def open_channel(self) -> grpc.Channel:
        if self.tls is None:
            return grpc.insecure_channel(self.authority, _TCP_OPTIONS)
        credentials = grpc.ssl_channel_credentials(*(_read_pem(self.tls, part) for part in ("ca", "key", "certificate")))
        return grpc.secure_channel(self.authority, credentials, _TCP_OPTIONS)

    def __str__(self) -> str:
        return f"{'https' if self.tls else 'http'}://{self.authority}"


Endpoint = UnixEndpoint | TcpEndpoint


def discover() -> str:
    """Returns the default endpoint. On a cluster node it is never the development daemon, whose locks exclude nobody in the cluster."""
    if endpoint := os.environ.get("MBR_SOCKET"):
        return endpoint
    if sys.platform == "linux" and not any(map(_may_exist, CLUSTER_NODE_PATHS)):
        state = Path(os.environ.get("XDG_STATE_HOME", ""))
        if not state.is_absolute():
            state = Path(os.environ.get("HOME", ""), ".local/state")
        development = state / f"membership/dev-{os.geteuid()}/api.sock"
        if state.is_absolute() and os.path.exists(development):
            return str(development)
    return SYSTEM_SOCKET


def parse(text: str, tls: Tls | None, trusted_users: Collection[int]) -> Endpoint:
    if text.startswith(("/", "./", "unix:///")):
        if sys.platform != "linux":
            raise ValueError("a Unix socket needs Linux: use an endpoint of the form https://host:port")
        return UnixEndpoint(os.path.abspath(text.removeprefix("unix://")), trusted_users)
    url = urlsplit(text)
    if url.scheme not in ("http", "https") or not url.hostname or not url.port:
        raise ValueError(f"{text!r} is not a valid endpoint: use unix:///path/to/api.sock or https://host:port")
    if url.scheme == "http":
        if tls:
            raise ValueError(f"{text} would not use the given certificates: write https://")
        return TcpEndpoint(url.netloc, None)
    if not tls and (missing := [name for name in _TLS_VARIABLES if not os.environ.get(name)]):
        raise ValueError(f"{text} needs certificates: pass tls=Tls(ca, certificate, key), or set {', '.join(missing)}")
    return TcpEndpoint(url.netloc, tls or Tls(*(os.environ[name] for name in _TLS_VARIABLES)))


def _read_pem(tls: Tls, part: str) -> bytes:
    source = getattr(tls, part)
    if isinstance(source, str) and "-----BEGIN " in source:
        return source.encode()  # As a path, the key would appear in an error message.
    try:
        content = source if isinstance(source, bytes) else Path(source).read_bytes()
    except OSError as error:
        raise MembershipError(f"cannot read the TLS {part}: {error}") from error
    # With an empty CA, gRPC would trust the public authorities.
    if b"-----BEGIN " not in content:
        raise MembershipError(f"the TLS {part} is not in PEM format")
    return content


def _may_exist(path: str) -> bool:
    try:
        os.lstat(path)
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return True
