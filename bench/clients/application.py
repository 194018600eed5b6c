"""The Python application. It has the default options, and prints a line for each success."""

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable

from membership_client import AsyncClient, AsyncGroup, AsyncHeldLock, MembersChanged, Message, SendError, UnavailableError

STEP_SECONDS = 0.05


async def repeat(work: Callable[[], Awaitable[object]]) -> None:
    while True:
        try:
            await work()
        except (SendError, UnavailableError) as error:
            print(error, file=sys.stderr)
        await asyncio.sleep(STEP_SECONDS)


async def query(client: AsyncClient) -> None:
    if (await client.lock_state("leader")).quorate:
        print("query")


async def watch(client: AsyncClient) -> None:
    async for state in client.watch_lock("leader"):
        if state.leader:
            print("watch")


async def receive(group: AsyncGroup) -> None:
    me = None
    async for update in group:
        if isinstance(update, MembersChanged):
            me = update.me
        elif isinstance(update, Message) and update.sender != me:
            print("group")


async def lead(held: AsyncHeldLock) -> None:
    while True:
        now = time.monotonic_ns()
        held.write(b"%d" % now)  # Raises unless the lock is still held.
        print(f"leader {now} {held.fencing_token}")
        await asyncio.sleep(STEP_SECONDS)


async def main() -> None:
    async with AsyncClient(sys.argv[1]) as client:
        group = await client.join("work")
        sending, querying = repeat(lambda: group.send("work")), repeat(lambda: query(client))
        await asyncio.gather(sending, querying, watch(client), receive(group), client.elect("leader", lead))


asyncio.run(main())
