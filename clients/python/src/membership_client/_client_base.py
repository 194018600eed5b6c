"""The constructor that the blocking and the asyncio client share."""

from collections.abc import Collection

from . import _core
from ._endpoints import Tls


class ClientBase:
    """Holds a client's settings. `Client` documents the arguments."""

    def __init__(
        self,
        endpoint: str | None = None,
        *,
        tls: Tls | None = None,
        connect_timeout: float | None = 0,
        call_timeout: float = 10,
        trusted_users: Collection[int] = (),
        lease: float | None = None,
        label: str = "",
        group_lease: float | None = None,
    ) -> None:
        self._settings = _core.Settings(endpoint, tls, connect_timeout, call_timeout, trusted_users, lease, label, group_lease)
        self.endpoint = self._settings.endpoint
