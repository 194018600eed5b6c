"""The header compression of HTTP/2 (RFC 7541), as far as a gRPC client needs it."""

import functools

# The code length of each symbol in appendix B, as a digit of base 32. The code is canonical, so the lengths determine it.
_HUFFMAN_LENGTHS = (
    "dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6cad67777777777777777777777878djde6f56565666577666567655677777fbeds"
    "kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmnqqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrqu"
)
_STATIC_ENTRIES = 61
# Of appendix A, only the statuses matter to this client.
_STATIC_TABLE = {index: (":status", status) for index, status in enumerate(("200", "204", "206", "304", "400", "404", "500"), 8)}


def encode(headers: dict[str, str]) -> bytes:
    """Encodes headers as plain literals."""
    return b"".join(b"\0" + _encode_text(name) + _encode_text(value) for name, value in headers.items())


class Decoder:
    """Decodes the header blocks of one call. Nothing is evicted: a call has only two blocks, and indexes count from the newest entry."""

    def __init__(self) -> None:
        self._dynamic_table: list[tuple[str, str]] = []
        self._block = b""
        self._offset = 0

    def decode(self, block: bytes) -> dict[str, str]:
        """Raises IndexError if the block is malformed."""
        self._block, self._offset = block, 0
        headers = {}
        while self._offset < len(block):
            kind = block[self._offset]
            if kind & 0xE0 == 0x20:  # A new size of the table.
                self._read_integer(5)
                continue
            name, value = self._look_up(self._read_integer(7)) if kind & 0x80 else self._read_literal(is_indexed=bool(kind & 0x40))
            headers[name] = value
        return headers

    def _read_literal(self, *, is_indexed: bool) -> tuple[str, str]:
        index = self._read_integer(6 if is_indexed else 4)
        header = self._look_up(index)[0] if index else self._read_text(), self._read_text()
        if is_indexed:
            self._dynamic_table.insert(0, header)
        return header

    def _look_up(self, index: int) -> tuple[str, str]:
        return self._dynamic_table[index - _STATIC_ENTRIES - 1] if index > _STATIC_ENTRIES else _STATIC_TABLE.get(index, ("", ""))

    def _read_integer(self, prefix_bits: int) -> int:
        limit = (1 << prefix_bits) - 1
        value, shift = self._read_byte() & limit, 0
        continues = value == limit
        while continues:
            byte = self._read_byte()
            value, shift, continues = value + ((byte & 0x7F) << shift), shift + 7, byte >= 0x80
        return value

    def _read_byte(self) -> int:
        self._offset += 1
        return self._block[self._offset - 1]

    def _read_text(self) -> str:
        is_huffman = self._block[self._offset] & 0x80
        length = self._read_integer(7)
        data, self._offset = self._block[self._offset : self._offset + length], self._offset + length
        if len(data) < length:
            raise IndexError("a header is cut off")
        return (_decode_huffman(data) if is_huffman else data).decode("latin-1")


def _encode_text(text: str) -> bytes:
    data = text.encode()
    if len(data) < 0x7F:
        return bytes([len(data)]) + data
    prefix, rest = [0x7F], len(data) - 0x7F
    while rest >= 0x80:
        prefix.append(rest & 0x7F | 0x80)
        rest >>= 7
    return bytes([*prefix, rest]) + data


def _decode_huffman(data: bytes) -> bytes:
    symbols, decoded, code = _create_huffman_table(), bytearray(), ""
    for bit in "".join(f"{byte:08b}" for byte in data):
        code += bit
        if code in symbols:
            decoded.append(symbols[code] & 0xFF)
            code = ""
    return bytes(decoded)


@functools.cache
def _create_huffman_table() -> dict[str, int]:
    symbols, code, previous = {}, 0, 0
    for length, symbol in sorted((int(digit, 32), symbol) for symbol, digit in enumerate(_HUFFMAN_LENGTHS)):
        code <<= length - previous
        symbols[f"{code:0{length}b}"] = symbol
        code, previous = code + 1, length
    return symbols
