"""Servers that answer with their name, and clients that count those names.

serve NAME ADDRESS...               TCP on ports 80 to 82 and 8080, UDP on port 53 of each address; unhealthy while NAME.sick exists
tcp|udp ADDRESS PORT COUNT [BYTES]  makes COUNT requests from new ports, with BYTES of padding in each direction
hold ADDRESS PORT COUNT [silent]    keeps COUNT connections busy or silent; each input line asks which of them still get answers
stream ADDRESS PORT                 makes both sides of one UDP flow send for a minute

The variable SOURCE sets the address from which tcp, udp and hold send.
"""

import asyncio
import errno
import os
import socket
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import Any

TIMEOUT = 30


def create_socket(address: str, kind: int = socket.SOCK_DGRAM) -> socket.socket:
    return socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)


def print_tally(names: Iterable[str]) -> None:
    print(" ".join(f"{name}={count}" for name, count in sorted(Counter(names).items())), flush=True)


def stream(udp: socket.socket, peer: Any, first: bytes = b"") -> None:
    for payload in [first] + [b"."] * 1200:
        udp.sendto(payload, peer)
        time.sleep(0.05)


def answer_datagrams(name: str, udp: socket.socket) -> None:
    while True:
        request, peer = udp.recvfrom(65536)
        udp.sendto(name.encode() + request, peer)
        if request == b"stream":
            threading.Thread(target=stream, args=(udp, peer)).start()


async def serve(name: str, addresses: list[str]) -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            if line.startswith(b"GET "):
                await reader.readuntil(b"\r\n\r\n")
                writer.write(b"HTTP/1.0 200 ready\r\n\r\n" + (b"sick" if Path(f"{name}.sick").exists() else b"ready"))
                break
            writer.write(name.encode() + line)
        writer.close()

    for address in addresses:
        udp = create_socket(address)
        udp.bind((address, 53))
        threading.Thread(target=answer_datagrams, args=(name, udp)).start()
    servers = [await asyncio.start_server(answer, port=port, backlog=1024) for port in (80, 81, 82, 8080)]
    print("listening", flush=True)
    await servers[0].serve_forever()


def ask(protocol: str, address: str, port: int, count: int, padding: int = 0) -> Iterable[str]:
    for client in [create_socket(address, socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM) for _ in range(count)]:
        client.settimeout(TIMEOUT)
        client.bind((os.environ.get("SOURCE", ""), take_unused_port() if protocol == "udp" else 0))
        try:
            client.connect((address, port))
            client.sendall(b" " * padding + b"\n")
            yield client.makefile().readline().strip()
        except OSError as error:
            if error.errno not in (errno.ECONNREFUSED, errno.EHOSTUNREACH):  # a firewall rejects with either
                raise
            yield "refused"


def take_unused_port() -> int:
    """The director would take a port from an earlier run for the same UDP flow."""
    with Path("ports").open("ab") as taken:
        taken.write(b".")
        return 10000 + taken.tell()


async def hold(address: str, port: int, count: int, is_silent: bool) -> None:
    async def talk(number: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await asyncio.sleep(number / count / 2)
        while True:
            answers = current
            try:
                writer.write(b"\n")
                answers[number] = (await asyncio.wait_for(reader.readline(), TIMEOUT)).decode().strip()
            except (ConnectionError, TimeoutError):
                broken[number] = "broken"
                return
            await asyncio.sleep(0.5)
            while is_silent and answers is current:
                await asyncio.sleep(0.1)

    current: dict[int, str] = {}
    broken: dict[int, str] = {}
    source = (os.environ["SOURCE"], 0) if "SOURCE" in os.environ else None
    talks = [asyncio.create_task(talk(number, *await asyncio.open_connection(address, port, local_addr=source))) for number in range(count)]
    while await asyncio.to_thread(sys.stdin.readline):
        current = {}
        while len(current | broken) < len(talks):
            await asyncio.sleep(0.05)
        print_tally((current | broken).values())


def main(mode: str, target: str, *rest: str) -> None:
    if mode == "serve":
        asyncio.run(serve(target, list(rest)))
    elif mode == "hold":
        asyncio.run(hold(target, int(rest[0]), int(rest[1]), is_silent="silent" in rest))
    elif mode == "stream":
        stream(create_socket(target), (target, int(rest[0])), b"stream")
    else:
        print_tally(ask(mode, target, *map(int, rest)))


if __name__ == "__main__":
    main(*sys.argv[1:])
