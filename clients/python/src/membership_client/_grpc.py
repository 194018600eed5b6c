"""gRPC calls on an HTTP/2 connection (RFC 9113). It replaces grpcio, which survives neither fork() nor gevent."""

import asyncio
import base64
import enum
import struct
from collections import deque
from dataclasses import dataclass
from typing import cast
from urllib.parse import unquote

from . import _hpack

_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_FRAME_HEADER = struct.Struct(">BHBBI")  # The length has three bytes.
_MESSAGE_HEADER = struct.Struct(">?I")
_SETTING = struct.Struct(">HI")
_DATA, _HEADERS, _RST_STREAM, _SETTINGS, _PING, _GOAWAY, _WINDOW_UPDATE, _CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
_END_STREAM, _ACK, _END_HEADERS, _PADDED, _PRIORITY = 1, 1, 4, 8, 32
_ENABLE_PUSH, _MAX_CONCURRENT_STREAMS, _INITIAL_WINDOW_SIZE = 2, 3, 4
_CONNECTION = 0
_CANCEL = 8
_STREAM_ID_MAX = 2**31 - 1
_CALLS_MAX = 64  # Leaves room below the usual limit of 100, because a server goes on counting a cancelled call for a moment.
_IDLE_SECONDS = 10
_DEFAULT_WINDOW = 65535
_FRAME_BYTES_MAX = 16384
_RECEIVE_WINDOW = 4 << 20
_CREDIT_BYTES_MIN = 64 << 10
_HEADER_BYTES_MAX = 1 << 20
_MESSAGE_BYTES_MAX = 17 << 20  # A payload of 16 MiB and its envelope.


class StatusCode(enum.IntEnum):
    OK = 0
    CANCELLED = 1
    UNKNOWN = 2
    DEADLINE_EXCEEDED = 4
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    UNAVAILABLE = 14
    UNAUTHENTICATED = 16


@dataclass(frozen=True)
class Status:
    """The outcome of a call. `details` is a serialized google.rpc.Status."""

    code: int
    message: str
    details: bytes = b""


class Call:
    """One stream. Messages beyond the server's window are buffered."""

    def __init__(self, connection: "Connection", stream: int, window: int) -> None:
        self.window = window
        self._connection = connection
        self._stream = stream
        self._data = bytearray()
        self._messages: deque[bytes] = deque()
        self._owed_credit = 0
        self._unsent = bytearray()
        self._is_finishing = False
        self._status: Status | None = None
        self._changed = asyncio.Event()

    def send(self, message: bytes) -> None:
        self._unsent += _MESSAGE_HEADER.pack(False, len(message)) + message
        self.flush()

    def finish(self) -> None:
        """Ends the requests gracefully."""
        self._is_finishing = True
        self.flush()

    def cancel(self, reason: str = "the call was cancelled") -> None:
        """Ends the call, without the graceful end of the requests."""
        self._messages.clear()
        self._reset(Status(StatusCode.CANCELLED, reason))

    async def receive(self) -> bytes | Status:
        """Returns the next message, or the status after the last. Cancelling the wait loses nothing."""
        while not self._messages:
            if self._status:
                return self._status
            self._changed.clear()
            await self._changed.wait()
        message = self._messages.popleft()
        self._return_credit()
        return message

    def on_data(self, flags: int, payload: bytes) -> None:
        self._owed_credit += len(payload)
        self._data += _unpad(flags, payload)
        while len(self._data) >= _MESSAGE_HEADER.size:
            is_compressed, length = _MESSAGE_HEADER.unpack_from(self._data)
            if is_compressed or length > _MESSAGE_BYTES_MAX:
                self._reset(Status(StatusCode.RESOURCE_EXHAUSTED, f"a response of {length} bytes is compressed or too large"))
            if self._status or len(self._data) < (end := _MESSAGE_HEADER.size + length):
                break
            self._messages.append(bytes(self._data[_MESSAGE_HEADER.size : end]))
            del self._data[:end]
            self._changed.set()
        if flags & _END_STREAM:
            self.end(Status(StatusCode.UNAVAILABLE, "the call ended without a status"))
        self._return_credit()

    def on_headers(self, headers: dict[str, str], *, are_last: bool) -> None:
        if "grpc-status" in headers:
            details = base64.b64decode(headers.get("grpc-status-details-bin", "") + "==")
            self.end(Status(int(headers["grpc-status"]), unquote(headers.get("grpc-message", "")), details))
        elif (status := headers.get(":status", "200")) != "200" or are_last:
            code = StatusCode.PERMISSION_DENIED if status in ("401", "403") else StatusCode.UNAVAILABLE
            self._reset(Status(code, f"the server responded with HTTP status {status} and no gRPC status"))

    def flush(self) -> None:
        while not self._status and (size := min(len(self._unsent), _FRAME_BYTES_MAX, self.window, self._connection.window)) > 0:
            self._write(_DATA, 0, bytes(self._unsent[:size]))
            del self._unsent[:size]
            self.window -= size
            self._connection.window -= size
        if self._is_finishing and not self._unsent:
            self._is_finishing = False
            self._write(_DATA, _END_STREAM, b"")

    def end(self, status: Status) -> None:
        if not self._status:
            self._status = status
            self._changed.set()
            self._connection.remove(self._stream)

    def _reset(self, status: Status) -> None:
        self._write(_RST_STREAM, 0, _CANCEL.to_bytes(4))
        self.end(status)

    def _return_credit(self) -> None:
        """An unread message stops the server after one window. The parts of an incomplete message do not."""
        if self._owed_credit >= _CREDIT_BYTES_MIN and not self._messages:
            self._write(_WINDOW_UPDATE, 0, self._owed_credit.to_bytes(4))
            self._owed_credit = 0

    def _write(self, kind: int, flags: int, payload: bytes) -> None:
        if not self._status:
            self._connection.write(_frame(kind, flags, self._stream, payload))


class Connection(asyncio.Protocol):
    """Carries several calls at once, and closes itself when it has been idle for a while."""

    def __init__(self, loop: asyncio.AbstractEventLoop, scheme: str, authority: str) -> None:
        self._loop = loop
        self.window = _DEFAULT_WINDOW
        self.is_retired = False
        self._request = {":method": "POST", ":scheme": scheme, ":authority": authority}
        self._transport: asyncio.Transport | None = None
        self._failure: Status | None = None
        self._calls: dict[int, Call] = {}
        self._calls_max = _CALLS_MAX
        self._next_stream = 1
        self._idle_timer: asyncio.TimerHandle | None = None
        self._decoder = _hpack.Decoder()
        self._frames = bytearray()
        self._header_block = bytearray()
        self._ends_with_headers = False
        self._owed_credit = 0
        self._initial_window = _DEFAULT_WINDOW

    @property
    def is_full(self) -> bool:
        return len(self._calls) >= self._calls_max

    def start(self, path: str, traceparent: str | None = None) -> Call:
        stream, self._next_stream = self._next_stream, self._next_stream + 2
        call = self._calls[stream] = Call(self, stream, self._initial_window)
        self.is_retired |= self._next_stream > _STREAM_ID_MAX - 2 * _CALLS_MAX
        headers = {**self._request, ":path": path, "content-type": "application/grpc", "te": "trailers"}
        headers["user-agent"] = "membership-client-python"
        if traceparent:
            headers["traceparent"] = traceparent
        self.write(_frame(_HEADERS, _END_HEADERS, stream, _hpack.encode(headers)))
        if self._failure:
            call.end(self._failure)
        self._close_when_idle()
        return call

    def retire(self) -> None:
        """Closes the connection as soon as it has no calls."""
        self.is_retired = True
        self._close_when_idle()

    def remove(self, stream: int) -> None:
        del self._calls[stream]
        self._close_when_idle()

    def write(self, frames: bytes) -> None:
        if self._transport and not self._transport.is_closing():
            self._transport.write(frames)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self.write(
            _PREFACE
            + _frame(_SETTINGS, 0, _CONNECTION, _SETTING.pack(_ENABLE_PUSH, 0) + _SETTING.pack(_INITIAL_WINDOW_SIZE, _RECEIVE_WINDOW))
            + _frame(_WINDOW_UPDATE, 0, _CONNECTION, (_RECEIVE_WINDOW - _DEFAULT_WINDOW).to_bytes(4))
        )
        self._close_when_idle()

    def connection_lost(self, exc: Exception | None) -> None:
        self._close(f"the connection was lost: {exc}" if exc else "the daemon closed the connection")

    def data_received(self, data: bytes) -> None:
        self._frames += data
        try:
            while not self._failure and len(self._frames) >= _FRAME_HEADER.size:
                high, low, kind, flags, stream = _FRAME_HEADER.unpack_from(self._frames)
                if high or low > _FRAME_BYTES_MAX:
                    raise ValueError("a frame is too long")
                if len(self._frames) < (end := _FRAME_HEADER.size + low):
                    break
                payload = bytes(self._frames[_FRAME_HEADER.size : end])
                del self._frames[:end]
                if stream == _CONNECTION:
                    self._on_connection_frame(kind, flags, payload)
                else:
                    self._on_stream_frame(kind, flags, self._calls.get(stream), payload)
        except (ValueError, LookupError, struct.error) as error:
            self._close(f"the server does not speak gRPC, or expects TLS: {error}")

    def _on_connection_frame(self, kind: int, flags: int, payload: bytes) -> None:
        if kind == _SETTINGS and not flags & _ACK:
            settings = dict(_SETTING.iter_unpack(payload))
            self._calls_max = max(min(settings.get(_MAX_CONCURRENT_STREAMS, self._calls_max), _CALLS_MAX), 1)
            growth = settings.get(_INITIAL_WINDOW_SIZE, self._initial_window) - self._initial_window
            self._initial_window += growth
            for call in self._calls.values():
                call.window += growth
            self.write(_frame(_SETTINGS, _ACK, _CONNECTION, b""))
        elif kind == _WINDOW_UPDATE:
            self.window += int.from_bytes(payload) & 0x7FFFFFFF
        elif kind == _PING and not flags & _ACK:
            self.write(_frame(_PING, _ACK, _CONNECTION, payload))
        elif kind == _GOAWAY:
            for stream in [stream for stream in self._calls if stream > int.from_bytes(payload[:4])]:
                self._calls[stream].end(Status(StatusCode.UNAVAILABLE, "the daemon reset the call"))
            self.retire()
        for call in self._calls.values():
            call.flush()

    def _on_stream_frame(self, kind: int, flags: int, call: Call | None, payload: bytes) -> None:
        """The frames of a call that has ended still count for flow control and header compression."""
        if kind == _DATA:
            self._owed_credit += len(payload)
            if self._owed_credit >= _CREDIT_BYTES_MIN:
                self.write(_frame(_WINDOW_UPDATE, 0, _CONNECTION, self._owed_credit.to_bytes(4)))
                self._owed_credit = 0
            if call:
                call.on_data(flags, payload)
        elif kind == _HEADERS:
            self._ends_with_headers = bool(flags & _END_STREAM)
            self._on_header_fragment(flags, call, _unpad(flags, payload)[5 if flags & _PRIORITY else 0 :])
        elif kind == _CONTINUATION:
            self._on_header_fragment(flags, call, payload)
        elif kind == _WINDOW_UPDATE and call:
            call.window += int.from_bytes(payload) & 0x7FFFFFFF
            call.flush()
        elif kind == _RST_STREAM and call:
            call.end(Status(StatusCode.UNAVAILABLE, "the daemon reset the call"))

    def _on_header_fragment(self, flags: int, call: Call | None, fragment: bytes) -> None:
        self._header_block += fragment
        if len(self._header_block) > _HEADER_BYTES_MAX:
            raise ValueError("the headers are too long")
        if flags & _END_HEADERS:
            headers = self._decoder.decode(bytes(self._header_block))
            self._header_block.clear()
            if call:
                call.on_headers(headers, are_last=self._ends_with_headers)

    def _close_when_idle(self) -> None:
        if self._idle_timer:
            self._idle_timer.cancel()
        if self._calls or self._failure:
            return
        if self.is_retired:
            self._close("the connection was closed")
        else:
            self._idle_timer = self._loop.call_later(_IDLE_SECONDS, self.retire)

    def _close(self, reason: str) -> None:
        self._failure, self.is_retired = self._failure or Status(StatusCode.UNAVAILABLE, reason), True
        for call in list(self._calls.values()):
            call.end(self._failure)
        if self._transport:
            self._transport.abort()
            self._transport = None


def _frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return _FRAME_HEADER.pack(0, len(payload), kind, flags, stream) + payload


def _unpad(flags: int, payload: bytes) -> bytes:
    return payload[1 : len(payload) - payload[0]] if flags & _PADDED else payload
