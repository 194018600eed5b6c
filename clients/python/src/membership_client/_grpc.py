"""One gRPC call on an HTTP/2 connection of its own (RFC 9113). It replaces grpcio, which survives neither fork() nor gevent."""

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
_ENABLE_PUSH, _INITIAL_WINDOW_SIZE = 2, 4
_CONNECTION, _STREAM = 0, 1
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


class Call(asyncio.Protocol):
    """Messages that are sent before the connection is up, or beyond the server's window, are buffered."""

    def __init__(self, scheme: str, authority: str, path: str) -> None:
        self._request = {":method": "POST", ":scheme": scheme, ":authority": authority, ":path": path}
        self._transport: asyncio.Transport | None = None
        self._decoder = _hpack.Decoder()
        self._frames = bytearray()
        self._header_block = bytearray()
        self._ends_with_headers = False
        self._data = bytearray()
        self._messages: deque[bytes] = deque()
        self._owed_credit = 0
        self._unsent = bytearray()
        self._windows = {_CONNECTION: _DEFAULT_WINDOW, _STREAM: _DEFAULT_WINDOW}
        self._initial_window = _DEFAULT_WINDOW
        self._is_finishing = False
        self._status: Status | None = None
        self._changed = asyncio.Event()

    def send(self, message: bytes) -> None:
        self._unsent += _MESSAGE_HEADER.pack(False, len(message)) + message
        self._flush()

    def finish(self) -> None:
        """Ends the requests gracefully."""
        self._is_finishing = True
        self._flush()

    def cancel(self) -> None:
        """Drops the connection, without the graceful end of the requests."""
        self._messages.clear()
        self._end(Status(StatusCode.CANCELLED, "the call was cancelled"))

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

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        headers = {**self._request, "content-type": "application/grpc", "te": "trailers", "user-agent": "membership-client-python"}
        self._transport.write(
            _PREFACE
            + _frame(_SETTINGS, 0, _CONNECTION, _SETTING.pack(_ENABLE_PUSH, 0) + _SETTING.pack(_INITIAL_WINDOW_SIZE, _RECEIVE_WINDOW))
            + _frame(_WINDOW_UPDATE, 0, _CONNECTION, (_RECEIVE_WINDOW - _DEFAULT_WINDOW).to_bytes(4))
            + _frame(_HEADERS, _END_HEADERS, _STREAM, _hpack.encode(headers))
        )
        self._flush()

    def connection_lost(self, exc: Exception | None) -> None:
        self._end(Status(StatusCode.UNAVAILABLE, f"the connection was lost: {exc}" if exc else "the daemon closed the connection"))

    def data_received(self, data: bytes) -> None:
        self._frames += data
        try:
            while not self._status and len(self._frames) >= _FRAME_HEADER.size:
                high, low, kind, flags, stream = _FRAME_HEADER.unpack_from(self._frames)
                if high or low > _FRAME_BYTES_MAX:
                    raise ValueError("a frame is too long")
                if len(self._frames) < (end := _FRAME_HEADER.size + low):
                    break
                payload = bytes(self._frames[_FRAME_HEADER.size : end])
                del self._frames[:end]
                self._handle(kind, flags, stream, payload)
        except (ValueError, LookupError, struct.error) as error:
            self._end(Status(StatusCode.UNAVAILABLE, f"the server does not speak gRPC, or expects TLS: {error}"))

    def _handle(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        if kind == _DATA:
            self._owed_credit += len(payload)
            self._on_data(_unpad(flags, payload))
            if flags & _END_STREAM:
                self._end(Status(StatusCode.UNAVAILABLE, "the call ended without a status"))
        elif kind == _HEADERS:
            self._ends_with_headers = bool(flags & _END_STREAM)
            self._on_header_fragment(flags, _unpad(flags, payload)[5 if flags & _PRIORITY else 0 :])
        elif kind == _CONTINUATION:
            self._on_header_fragment(flags, payload)
        elif kind == _SETTINGS and not flags & _ACK:
            window = dict(_SETTING.iter_unpack(payload)).get(_INITIAL_WINDOW_SIZE, self._initial_window)
            self._windows[_STREAM] += window - self._initial_window
            self._initial_window = window
            self._write(_frame(_SETTINGS, _ACK, _CONNECTION, b""))
            self._flush()
        elif kind == _WINDOW_UPDATE:
            self._windows[stream] += int.from_bytes(payload) & 0x7FFFFFFF
            self._flush()
        elif kind == _PING and not flags & _ACK:
            self._write(_frame(_PING, _ACK, _CONNECTION, payload))
        elif kind == _RST_STREAM or (kind == _GOAWAY and int.from_bytes(payload[:4]) < _STREAM):
            self._end(Status(StatusCode.UNAVAILABLE, "the daemon reset the call"))

    def _on_data(self, data: bytes) -> None:
        self._data += data
        while len(self._data) >= _MESSAGE_HEADER.size:
            is_compressed, length = _MESSAGE_HEADER.unpack_from(self._data)
            if is_compressed or length > _MESSAGE_BYTES_MAX:
                self._end(Status(StatusCode.RESOURCE_EXHAUSTED, f"a response of {length} bytes is compressed or too large"))
            if self._status or len(self._data) < (end := _MESSAGE_HEADER.size + length):
                break
            self._messages.append(bytes(self._data[_MESSAGE_HEADER.size : end]))
            del self._data[:end]
            self._changed.set()
        self._return_credit()

    def _on_header_fragment(self, flags: int, fragment: bytes) -> None:
        self._header_block += fragment
        if len(self._header_block) > _HEADER_BYTES_MAX:
            raise ValueError("the headers are too long")
        if not flags & _END_HEADERS:
            return
        headers = self._decoder.decode(bytes(self._header_block))
        self._header_block.clear()
        if "grpc-status" in headers:
            details = base64.b64decode(headers.get("grpc-status-details-bin", "") + "==")
            self._end(Status(int(headers["grpc-status"]), unquote(headers.get("grpc-message", "")), details))
        elif (status := headers.get(":status", "200")) != "200" or self._ends_with_headers:
            code = StatusCode.PERMISSION_DENIED if status in ("401", "403") else StatusCode.UNAVAILABLE
            self._end(Status(code, f"the server responded with HTTP status {status} and no gRPC status"))

    def _return_credit(self) -> None:
        """An unread message stops the server after one window. The parts of an incomplete message do not."""
        if self._owed_credit >= _CREDIT_BYTES_MIN and not self._messages:
            credit, self._owed_credit = self._owed_credit.to_bytes(4), 0
            self._write(_frame(_WINDOW_UPDATE, 0, _CONNECTION, credit) + _frame(_WINDOW_UPDATE, 0, _STREAM, credit))

    def _flush(self) -> None:
        if not self._transport:
            return
        while (size := min(len(self._unsent), _FRAME_BYTES_MAX, *self._windows.values())) > 0:
            self._write(_frame(_DATA, 0, _STREAM, bytes(self._unsent[:size])))
            del self._unsent[:size]
            self._windows = {stream: window - size for stream, window in self._windows.items()}
        if self._is_finishing and not self._unsent:
            self._is_finishing = False
            self._write(_frame(_DATA, _END_STREAM, _STREAM, b""))

    def _write(self, frames: bytes) -> None:
        if self._transport and not self._status and not self._transport.is_closing():
            self._transport.write(frames)

    def _end(self, status: Status) -> None:
        self._status = self._status or status
        self._changed.set()
        if self._transport:
            self._transport.abort()
            self._transport = None


def _frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return _FRAME_HEADER.pack(0, len(payload), kind, flags, stream) + payload


def _unpad(flags: int, payload: bytes) -> bytes:
    return payload[1 : len(payload) - payload[0]] if flags & _PADDED else payload
