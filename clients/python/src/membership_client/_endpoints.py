"""The addresses of daemons: discovery, parsing and connecting."""

import asyncio
import contextlib
import ipaddress
import os
import socket
import ssl
import struct
import sys
import tempfile
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from . import _green
from ._engine import Engine
from ._errors import DeniedError, MembershipError, UnavailableError
from ._grpc import Connection

SYSTEM_SOCKET = "/run/membership/api.sock"
CLUSTER_NODE_PATHS = ("/run/membership", "/etc/membership/membership.yaml")

_TLS_VARIABLES = ("MBR_TLS_CA", "MBR_TLS_CERT", "MBR_TLS_KEY")
_PEER_CREDENTIALS = struct.Struct("iII")
_CONNECT_SECONDS = 2  # Allows for one lost SYN. The kernel would retry for minutes, at growing intervals.
_HANDSHAKE_SECONDS = 5
# Without these, a watch or a group would wait forever for a host that has lost power.
_TCP_OPTIONS = {"TCP_KEEPIDLE": 2, "TCP_KEEPINTVL": 1, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": 5000}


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

    async def connect(self, engine: Engine) -> Connection:
        with _create_socket(engine, socket.AF_UNIX) as connection:
            self._connect(connection)
            _, protocol = await engine.loop.create_unix_connection(lambda: Connection(engine.loop, "http", "localhost"), sock=connection)
            return protocol

    def _connect(self, connection: socket.socket) -> None:
        try:
            connection.connect(self.path)  # A Unix socket connects at once or not at all.
            _, user, _ = _PEER_CREDENTIALS.unpack(connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _PEER_CREDENTIALS.size))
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

    async def connect(self, engine: Engine) -> Connection:
        url = urlsplit(f"//{self.authority}")
        failure: OSError = OSError("the host has no address")
        try:
            addresses, context = await engine.run_blocking(lambda: (_resolve(url.hostname, url.port), self._create_tls_context()))
        except OSError as error:
            raise UnavailableError(f"cannot resolve {self}: {error}") from error
        for family, address in addresses:
            try:
                with _create_socket(engine, family) as connection:
                    _detect_dead_host(connection)
                    async with asyncio.timeout(_CONNECT_SECONDS):
                        await engine.loop.sock_connect(connection, address)
                    async with asyncio.timeout(_HANDSHAKE_SECONDS):
                        _, protocol = await engine.loop.create_connection(
                            lambda: Connection(engine.loop, "https" if context else "http", self.authority),
                            sock=connection,
                            ssl=context,
                            server_hostname=url.hostname if context else None,
                        )
                    return protocol
            except OSError as error:
                failure = error
        raise UnavailableError(f"cannot connect to {self}: {str(failure) or 'no response'}") from failure

    def _create_tls_context(self) -> ssl.SSLContext | None:
        if self.tls is None:
            return None
        authorities, key, certificate = (_read_pem(self.tls, part) for part in ("ca", "key", "certificate"))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.set_alpn_protocols(["h2"])
        try:
            context.load_verify_locations(cadata=authorities.decode("ascii", "ignore"))
            with _as_file(certificate + b"\n" + key) as chain:
                context.load_cert_chain(chain, password="")
        except OSError as error:
            raise MembershipError(f"cannot use the TLS files: {error}") from error
        return context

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


@contextlib.contextmanager
def _create_socket(engine: Engine, family: int) -> Iterator[socket.socket]:
    """Closes the socket only if connecting fails."""
    connection = socket.socket(family)
    engine.sockets.add(connection)
    try:
        connection.setblocking(False)
        yield connection
    except BaseException:
        connection.close()
        raise


def _detect_dead_host(connection: socket.socket) -> None:
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for name, value in _TCP_OPTIONS.items():
        if hasattr(socket, name):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def _resolve(host: str | None, port: int | None) -> list[tuple[int, Any]]:
    with contextlib.suppress(ValueError):
        return [(socket.AF_INET if ipaddress.ip_address(host or "").version == 4 else socket.AF_INET6, (host, port))]
    return [(family, address) for family, *_, address in _green.original("socket", "getaddrinfo")(host, port, type=socket.SOCK_STREAM)]


@contextlib.contextmanager
def _as_file(content: bytes) -> Iterator[str]:
    """The ssl module reads a key only from a file. On Linux, that file is never on a disk."""
    if hasattr(os, "memfd_create") and os.path.isdir("/proc/self/fd"):
        with open(os.memfd_create("tls"), "wb", buffering=0) as memory:
            memory.write(content)
            yield f"/proc/self/fd/{memory.fileno()}"
    else:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "tls.pem").write_bytes(content)
            yield os.path.join(folder, "tls.pem")


def _read_pem(tls: Tls, part: str) -> bytes:
    source = getattr(tls, part)
    if isinstance(source, str) and "-----BEGIN " in source:
        return source.encode()  # As a path, the key would appear in an error message.
    try:
        content = source if isinstance(source, bytes) else Path(source).read_bytes()
    except OSError as error:
        raise MembershipError(f"cannot read the TLS {part}: {error}") from error
    if b"-----BEGIN " not in content:
        raise MembershipError(f"the TLS {part} is not in PEM format")
    return content


def _may_exist(path: str) -> bool:
    try:
        os.lstat(path)
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return True
