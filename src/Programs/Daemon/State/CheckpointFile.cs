using System.Buffers.Binary;
using Membership.Checkpoints;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.State;

/// <summary>The file <c>checkpoints</c>. It is allocated once and then overwritten, so a write costs one fdatasync.</summary>
/// <remarks>
/// Generations alternate between two pairs of slots, so a torn write leaves the previous one. Each fills both slots of its pair, because
/// damage to a single copy would look like a torn write, and silently undo an acknowledged one.
/// </remarks>
internal sealed class CheckpointFile(string directory)
{
    /// <summary>Room for the largest table and the voters of the largest cluster, in whole pages.</summary>
    public const int SlotBytes = CheckpointTable.BytesMax + (8 * 1024);

    private const int SlotCount = 4;
    private const int PageBytes = 4096;

    /// <summary>The file must not take the last space from the state without which the daemon stops.</summary>
    private const long FreeBytesToCreateMin = 4 * 1024 * 1024;

    private static readonly StateFileFormat<StoredCheckpoints> Format =
        new("MBRCHKP1", static stored => stored.Encode(), StoredCheckpoints.Decode) { BytesMax = SlotBytes };

    private ulong _generation;

    public string Path { get; } = System.IO.Path.Join(directory, "checkpoints");

    /// <summary>Returns the newest table, or null if there is no file.</summary>
    /// <exception cref="IOException">The file is unreadable. The next write replaces it.</exception>
    public StoredCheckpoints? Read()
    {
        using var file = Open();
        if (file is null) return null;
        Sync(file);   // the previous daemon may have died before it could flush its last write
        var slots = Enumerable.Range(0, SlotCount).Select(index => ReadSlot(file, index)).ToArray();
        if (slots is [null, _, null, _] or [_, null, _, null]) throw new IOException($"{Path} is truncated or unreadable");
        StoredCheckpoints? newest = null;
        foreach (var slot in slots)
        {
            if (Format.TryDecode(slot, out var generation, out var stored) && generation > _generation)
                (_generation, newest) = (generation, stored);
        }

        return newest ?? throw new IOException($"{Path} is damaged");
    }

    /// <summary>Returns once the table is durable. After a failure it may be called again.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">The file cannot be created.</exception>
    public void Write(StoredCheckpoints stored)
    {
        var content = Format.Encode(_generation + 1, stored);
        var slot = new byte[sizeof(uint) + content.Length];
        BinaryPrimitives.WriteInt32LittleEndian(slot, content.Length);
        content.CopyTo(slot, sizeof(uint));
        using var file = _generation == 0 ? null : Open();
        if (file is null) Create(slot);
        else
        {
            WritePair(file, slot);
            Sync(file);
        }

        _generation++;
    }

    /// <summary>Returns null if the disk does not deliver the slot, which its other copy makes up for.</summary>
    private static byte[]? ReadSlot(SafeFileHandle file, long index)
    {
        try
        {
            Span<byte> length = stackalloc byte[sizeof(uint)];
            if (RandomAccess.Read(file, length, index * SlotBytes) != length.Length) return null;
            var content = new byte[Math.Min(BinaryPrimitives.ReadUInt32LittleEndian(length), SlotBytes - sizeof(uint))];
            return RandomAccess.Read(file, content, (index * SlotBytes) + length.Length) == content.Length ? content : null;
        }
        catch (IOException)
        {
            return null;
        }
    }

    private void Create(byte[] slot)
    {
        if (DiskSpace.GetFreeBytes(directory) < FreeBytesToCreateMin) throw new IOException($"too little space to create {Path}");
        new AtomicFile(Path, Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly, BeforeRename = Fill }.Write([]);

        void Fill(FileStream file)
        {
            // One large write would be cached in large folios, and each later flush would write a whole one.
            var page = new byte[PageBytes];
            for (var written = 0; written < SlotCount * SlotBytes; written += PageBytes) file.Write(page);
            WritePair(file.SafeFileHandle, slot);
        }
    }

    private void WritePair(SafeFileHandle file, byte[] slot)
    {
        var first = (long)(_generation % 2);
        RandomAccess.Write(file, slot, first * SlotBytes);
        RandomAccess.Write(file, slot, (first + 2) * SlotBytes);
    }

    private SafeFileHandle? Open()
    {
        var descriptor = FileCalls.Open(Path, FileCalls.ReadWrite | FileCalls.NoFollow | FileCalls.CloseOnExec, 0);
        if (descriptor >= 0) return new SafeFileHandle(descriptor, ownsHandle: true);
        return Libc.Errno == Libc.Enoent ? null : throw CreateError("open", Libc.Errno);
    }

    private void Sync(SafeFileHandle file)
    {
        if (FileCalls.SyncData((int)file.DangerousGetHandle()) != 0) throw CreateError("flush", Libc.Errno);
    }

    private IOException CreateError(string action, int errno) => new($"cannot {action} {Path}: {Libc.Describe(errno)}");
}
