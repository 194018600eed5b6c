using System.Buffers.Binary;
using Membership.Checkpoints;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.State;

/// <summary>The file <c>checkpoints</c>. It is allocated once and then overwritten, so a write costs one fdatasync.</summary>
/// <remarks>
/// Whole tables alternate between two pairs of slots, so a torn write leaves the previous one. Each fills both slots of its pair, because
/// damage to a single copy would look like a torn write, and silently undo an acknowledged one. Small changes go to the log behind them.
/// </remarks>
internal sealed class CheckpointFile(string directory)
{
    /// <summary>Room for the largest table and the voters of the largest cluster, in whole pages.</summary>
    public const int SlotBytes = CheckpointTable.BytesMax + (8 * 1024);

    private const int SlotCount = 4;

    /// <summary>The file must not take the last space from the state without which the daemon stops.</summary>
    private const long FreeBytesToCreateMin = 4 * 1024 * 1024;

    private static readonly StateFileFormat<StoredCheckpoints> FormatWithoutLog = CreateFormat("MBRCHKP1");
    private static readonly StateFileFormat<StoredCheckpoints> FormatWithLog = CreateFormat("MBRCHKP2");

    private readonly CheckpointLog _log = new(SlotCount * SlotBytes);
    private bool _hasLog;
    private ulong _generation;
    private ulong _slotGeneration;
    private int _nextPair;

    /// <summary>What this run has last written. Its first write is a whole table, because a crash may have left a single copy.</summary>
    private CheckpointTable? _written;

    public string Path { get; } = System.IO.Path.Join(directory, "checkpoints");

    /// <summary>Returns the newest table, or null if there is no file.</summary>
    /// <exception cref="IOException">The file is unreadable. The next write replaces it.</exception>
    public StoredCheckpoints? Read()
    {
        using var file = Open();
        if (file is null) return null;
        Sync(file);   // the previous daemon may have died before it could flush its last write
        var (newest, generation, pair, hasLog) = ReadSlots(file);
        var records = _log.Read(file, out var isLogComplete);
        if (hasLog && !isLogComplete) throw new IOException($"{Path} is truncated or unreadable");
        while (hasLog && records.TryGetValue(generation + 1, out var changes) && CheckpointChanges.Apply(newest.Table, changes) is { } next)
            (newest, generation) = (next, generation + 1);

        // Only a completed write has a successor.
        if (records.Keys.LastOrDefault() > generation) throw new IOException($"{Path} is damaged");
        (_generation, _nextPair, _hasLog) = (generation, 1 - pair, hasLog);
        return newest;
    }

    /// <summary>Returns once the table is durable. After a failure it may be called again with the same table.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">The file cannot be created.</exception>
    public void Write(StoredCheckpoints stored)
    {
        using var file = _generation == 0 ? null : Open();
        if (file is not null && TryWriteChanges(file, stored)) Sync(file);
        else
        {
            if (file is null) Create(stored);
            else Overwrite(file, stored);
            (_slotGeneration, _nextPair) = (_generation + 1, 1 - _nextPair);
        }

        (_generation, _written) = (_generation + 1, stored.Table);
    }

    /// <summary>Reads a length and that many bytes. Returns null if the disk does not deliver them.</summary>
    public static byte[]? ReadFrame(SafeFileHandle file, long offset, int bytesMax)
    {
        try
        {
            Span<byte> length = stackalloc byte[sizeof(uint)];
            if (RandomAccess.Read(file, length, offset) != length.Length) return null;
            var content = new byte[Math.Min(BinaryPrimitives.ReadUInt32LittleEndian(length), bytesMax - sizeof(uint))];
            return RandomAccess.Read(file, content, offset + length.Length) == content.Length ? content : null;
        }
        catch (IOException)
        {
            return null;
        }
    }

    private static StateFileFormat<StoredCheckpoints> CreateFormat(string magic) =>
        new(magic, static stored => stored.Encode(), StoredCheckpoints.Decode) { BytesMax = SlotBytes };

    private (StoredCheckpoints Stored, ulong Generation, int Pair, bool HasLog) ReadSlots(SafeFileHandle file)
    {
        var slots = Enumerable.Range(0, SlotCount).Select(index => ReadFrame(file, index * SlotBytes, SlotBytes)).ToArray();
        if (slots is [null, _, null, _] or [_, null, _, null]) throw new IOException($"{Path} is truncated or unreadable");
        (StoredCheckpoints, ulong Generation, int, bool)? newest = null;
        for (var index = 0; index < SlotCount; index++)
        {
            var hasLog = FormatWithLog.TryDecode(slots[index], out var generation, out var stored);
            if (!hasLog) FormatWithoutLog.TryDecode(slots[index], out generation, out stored);
            if (stored is not null && generation > (newest?.Generation ?? 0)) newest = (stored, generation, index % 2, hasLog);
        }

        return newest ?? throw new IOException($"{Path} is damaged");
    }

    private bool TryWriteChanges(SafeFileHandle file, StoredCheckpoints stored) =>
        _hasLog && _written is not null && _generation - _slotGeneration < CheckpointLog.RecordCount
        && _log.TryWrite(file, _generation + 1, CheckpointChanges.Encode(_written, stored));

    private void Overwrite(SafeFileHandle file, StoredCheckpoints stored)
    {
        _written = null;   // a repetition must replace what this attempt leaves in the slots
        if (!_hasLog && DiskSpace.GetFreeBytes(directory) >= FreeBytesToCreateMin)
        {
            _log.Allocate(file);
            Sync(file);
            _hasLog = true;
        }

        WritePair(file, stored);
        Sync(file);
    }

    private void Create(StoredCheckpoints stored)
    {
        if (DiskSpace.GetFreeBytes(directory) < FreeBytesToCreateMin) throw new IOException($"too little space to create {Path}");
        (_generation, _nextPair, _hasLog) = (0, 0, false);
        new AtomicFile(Path, Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly, BeforeRename = Fill }.Write([]);

        void Fill(FileStream file)
        {
            // One large write would be cached in large folios, and each later flush would write a whole one.
            var page = new byte[CheckpointLog.PageBytes];
            for (var written = 0; written < SlotCount * SlotBytes; written += page.Length) file.Write(page);
            WritePair(file.SafeFileHandle, stored);
        }
    }

    private void WritePair(SafeFileHandle file, StoredCheckpoints stored)
    {
        var content = (_hasLog ? FormatWithLog : FormatWithoutLog).Encode(_generation + 1, stored);
        var slot = new byte[sizeof(uint) + content.Length];
        BinaryPrimitives.WriteInt32LittleEndian(slot, content.Length);
        content.CopyTo(slot, sizeof(uint));
        RandomAccess.Write(file, slot, _nextPair * SlotBytes);
        RandomAccess.Write(file, slot, (_nextPair + 2) * SlotBytes);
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
