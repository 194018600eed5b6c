using System.Buffers.Binary;

namespace Membership.Keeper.Postgres;

/// <summary>Tells damaged WAL from a last record of which only the beginning has arrived. The replay stops at either.</summary>
internal sealed class WalTail(DataDirectory data, OwnedFiles files)
{
    private const ulong PageBytes = 8192, PageHeaderBytes = 24, SegmentHeaderBytes = 40;

    /// <summary>Returns true if no complete record lies between the two positions, so that no commit there was acknowledged.</summary>
    public bool HasReplayedAll(ulong replayed, ulong received)
    {
        if (replayed >= received) return true;

        // A primary splits a record only at the end of a page.
        if (received % PageBytes != 0) return false;
        var segmentBytes = data.SegmentBytes;
        var start = replayed + (replayed % segmentBytes == 0 ? SegmentHeaderBytes : replayed % PageBytes == 0 ? PageHeaderBytes : 0);
        var headers = (CountStarts(PageBytes) * PageHeaderBytes) + (CountStarts(segmentBytes) * (SegmentHeaderBytes - PageHeaderBytes));
        return data.FindSegment(start) is { } name && ReadRecordLength(name, start % segmentBytes) > received - start - headers;

        ulong CountStarts(ulong unit) => ((received - 1) / unit) - (start / unit);
    }

    private uint ReadRecordLength(string segment, ulong offset)
    {
        using var file = files.Run(() => File.OpenHandle(data.GetPath($"pg_wal/{segment}"), share: FileShare.ReadWrite));
        Span<byte> length = stackalloc byte[sizeof(uint)];
        return RandomAccess.Read(file, length, (long)offset) == length.Length ? BinaryPrimitives.ReadUInt32LittleEndian(length) : 0;
    }
}
