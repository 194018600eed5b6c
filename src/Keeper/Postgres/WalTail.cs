using System.Buffers.Binary;

namespace Membership.Keeper.Postgres;

/// <summary>Tells damaged WAL from a last record of which only the beginning has arrived. The replay stops at either.</summary>
internal sealed class WalTail(DataDirectory data, OwnedFiles files)
{
    private const ulong PageBytes = 8192, PageHeaderBytes = 24, SegmentHeaderBytes = 40, PageAddressOffset = 8;

    /// <summary>Returns true if no complete record lies between the two positions, so that no commit there was acknowledged.</summary>
    public bool HasReplayedAll(ulong replayed, ulong received)
    {
        if (replayed >= received) return true;

        // A primary splits a record only at the end of a page.
        if (received % PageBytes != 0) return false;
        var segmentBytes = data.SegmentBytes;
        var start = replayed + (replayed % segmentBytes == 0 ? SegmentHeaderBytes : replayed % PageBytes == 0 ? PageHeaderBytes : 0);
        var headers = (CountStarts(PageBytes) * PageHeaderBytes) + (CountStarts(segmentBytes) * (SegmentHeaderBytes - PageHeaderBytes));
        return data.FindSegment(start) is { } name && (uint)Read(name, start % segmentBytes) > received - start - headers;

        ulong CountStarts(ulong unit) => ((received - 1) / unit) - (start / unit);
    }

    /// <summary>Returns true if pages were written beyond the record at which the replay has ended.</summary>
    public bool HasRecordsAfter(ulong replayed)
    {
        var (bytes, timeline) = (data.SegmentBytes, data.Timeline);

        // The pages of a recycled segment still have their earlier addresses.
        var written =
            from name in data.Segments
            let start = LogPositions.GetStart(name, bytes)
            where LogPositions.GetTimeline(name) == timeline && start + bytes > replayed && Read(name, PageAddressOffset) == start
            from page in Enumerable.Range(0, (int)(bytes / PageBytes)).Select(index => start + ((ulong)index * PageBytes))
            where page > replayed && Read(name, page - start + PageAddressOffset) == page
            select page;
        return !HasReplayedAll(replayed, written.DefaultIfEmpty().Max());
    }

    /// <summary>Reads eight bytes. A record begins with its length in four.</summary>
    private ulong Read(string segment, ulong offset)
    {
        using var file = files.Run(() => File.OpenHandle(data.GetPath($"pg_wal/{segment}"), share: FileShare.ReadWrite));
        Span<byte> value = stackalloc byte[sizeof(ulong)];
        return RandomAccess.Read(file, value, (long)offset) == value.Length ? BinaryPrimitives.ReadUInt64LittleEndian(value) : 0;
    }
}
