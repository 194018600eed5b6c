"""The package's exceptions, and their translation from gRPC errors."""

from collections.abc import Mapping

from . import _grpc as grpc
from . import _wire


class MembershipError(Exception):
    """The base of all errors. `code` is the daemon's stable error code, if it sent one, and `metadata` holds its details."""

    def __init__(self, message: str, code: str | None = None, metadata: Mapping[str, str] | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.metadata = dict(metadata or {})


class UnavailableError(MembershipError, ConnectionError):
    """The daemon is unreachable, is stopping or has no quorum. The same call may succeed later."""


class DeniedError(MembershipError, PermissionError):
    """The caller lacks the required role, or the daemon runs as an untrusted user."""


class TimedOutError(MembershipError, TimeoutError):
    """The operation did not finish within its timeout."""


class ClosedError(MembershipError):
    """The client, group or watch has been closed."""


class LockLostError(MembershipError):
    """A lock was lost before its release. Another client may hold it."""


class ConflictError(MembershipError):
    """A checkpoint does not have the expected version. Nothing was changed."""


class FencedError(MembershipError):
    """A checkpoint has a higher token, because a later holder of the lock has opened it. Nothing was changed."""


class CheckpointFullError(MembershipError):
    """The value is too large, or all checkpoints together would be. Nothing was changed."""


class OutcomeUnknownError(MembershipError):
    """The change of a checkpoint may have taken effect, or may still do so."""


class SendError(MembershipError):
    """A group message has no receipt. If `in_doubt` is false, no member has received it or ever will."""

    def __init__(self, message: str, in_doubt: bool = True) -> None:
        super().__init__(message)
        self.in_doubt = in_doubt


_BY_STATUS: dict[object, type[MembershipError]] = {
    grpc.StatusCode.UNAVAILABLE: UnavailableError,
    grpc.StatusCode.CANCELLED: UnavailableError,
    grpc.StatusCode.DEADLINE_EXCEEDED: TimedOutError,
    grpc.StatusCode.PERMISSION_DENIED: DeniedError,
    grpc.StatusCode.UNAUTHENTICATED: DeniedError,
}
_BY_CODE: dict[str, type[MembershipError]] = {
    "NODE_LEAVING": UnavailableError,
    "DAEMON_STOPPED": UnavailableError,
    "NOT_OPENED_IN_TIME": UnavailableError,
    "SESSION_CUT": UnavailableError,
    "WATCH_CUT": UnavailableError,
    "LOCKS_LOST": LockLostError,
    "LOCKS_RESERVED": LockLostError,
    "CHECKPOINT_CONFLICT": ConflictError,
    "CHECKPOINT_FENCED": FencedError,
    "CHECKPOINT_OUTCOME_UNKNOWN": OutcomeUnknownError,
    "CHECKPOINTS_FULL": CheckpointFullError,
    "CHECKPOINTS_UNAVAILABLE": UnavailableError,
}


def from_code(code: str, message: str) -> MembershipError:
    return _BY_CODE.get(code, MembershipError)(message, code)


def from_status(status: grpc.Status, endpoint: str) -> MembershipError:
    if status.code == grpc.StatusCode.OK:
        return UnavailableError(f"{endpoint}: the daemon ended the call")
    info = _wire.ErrorInfo()
    for detail in _wire.ErrorStatus.FromString(status.details).details:
        if detail.type_url.endswith("/google.rpc.ErrorInfo"):
            info = _wire.ErrorInfo.FromString(detail.value)
    kind = _BY_CODE.get(info.reason) or _BY_STATUS.get(status.code, MembershipError)
    return kind(f"{endpoint}: {status.message or f'gRPC status {status.code}'}", info.reason or None, info.metadata)
