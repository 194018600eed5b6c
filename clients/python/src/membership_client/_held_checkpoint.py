"""The application's handles of a lock's checkpoint."""

from ._checkpoint_calls import OpenCheckpoint


class HeldCheckpointBase:
    def __init__(self, opened: OpenCheckpoint) -> None:
        self._opened = opened

    @property
    def value(self) -> bytes:
        """The value that was found on opening, or last written successfully. Empty if there is none."""
        return self._opened.value


class HeldCheckpoint(HeldCheckpointBase):
    """The checkpoint of a lock, opened by its holder. No earlier holder can change it any more."""

    def write(self, value: bytes) -> None:
        """Stores up to 2048 bytes durably. Raises FencedError once a later holder has opened the checkpoint."""
        self._opened.engine.call(lambda: self._opened.write(value))

    def delete(self) -> None:
        """Deletes the checkpoint. Open it again before any further write."""
        self._opened.engine.call(self._opened.delete)


class AsyncHeldCheckpoint(HeldCheckpointBase):
    """`HeldCheckpoint` for asyncio. A cancelled change may still take effect, and it is safe to write again."""

    async def write(self, value: bytes) -> None:
        """Stores up to 2048 bytes durably. Raises FencedError once a later holder has opened the checkpoint."""
        await self._opened.engine.call_async(lambda: self._opened.write(value))

    async def delete(self) -> None:
        """Deletes the checkpoint. Open it again before any further write."""
        await self._opened.engine.call_async(self._opened.delete)
