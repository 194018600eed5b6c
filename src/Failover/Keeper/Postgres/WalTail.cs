using System.Buffers.Binary;

namespace Membership.Keeper.Postgres;

/// <summary>Tells damaged WAL from a last record of which only the beginning has arrived. The replay stops at either.</summary>
internal sealed class WalTail(DataDirectory data, OwnedFiles files)
{
    public const ulong PageBytes = 8192, PageHeaderBytes = 24, SegmentHeaderBytes = 40, PageTimelineOffset = 4, PageAddressOffset = 8;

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
    public bool HasRecordsAfter(ulong replayed) => IsWrittenAfter(replayed, PageBytes);

    /// <summary>Returns true for a gap that no power cut explains, because a segment is flushed before the next one is begun.</summary>
    public bool HasSegmentsAfter(ulong replayed) => IsWrittenAfter(replayed, data.SegmentBytes);

    private bool IsWrittenAfter(ulong replayed, ulong step)
    {
        var (bytes, timeline) = (data.SegmentBytes, data.Timeline);

        // The pages of a recycled segment still have their earlier addresses, or after a promotion their earlier timeline.
        var written =
            from name in data.Segments
            let start = LogPositions.GetStart(name, bytes)
            where LogPositions.GetTimeline(name) == timeline && start + bytes > replayed && Read(name, PageAddressOffset) == start
            from page in Enumerable.Range(0, (int)(bytes / step)).Select(index => start + ((ulong)index * step))
            where page > replayed && Read(name, page - start + PageAddressOffset) == page
                && (uint)Read(name, page - start + PageTimelineOffset) == timeline
            select page;
        return !HasReplayedAll(replayed, written.DefaultIfEmpty().Max());
    }

    /// <summary>Returns true if the segment with a position has been written up to its last page.</summary>
    public bool FillsSegment(ulong position)
    {
        var bytes = data.SegmentBytes;
        return data.FindSegment(position) is { } name
            && Read(name, bytes - PageBytes + PageAddressOffset) == LogPositions.GetStart(name, bytes) + bytes - PageBytes;
    }

    /// <summary>Erases the WAL of a stopped server from a position on. An interruption leaves no gap.</summary>
    public void EraseFrom(ulong position)
    {
        var bytes = data.SegmentBytes;
        if (data.FindSegment(position) is not { } last) return;
        var later = data.Segments.Where(name => LogPositions.GetStart(name, bytes) > position);
        foreach (var name in later.OrderDescending(StringComparer.Ordinal))
        {
            files.Delete(data.GetPath($"pg_wal/archive_status/{name}.ready"));
            files.Delete(data.GetPath($"pg_wal/{name}"));
        }

        using var file = files.Run(() => File.OpenHandle(data.GetPath($"pg_wal/{last}"), access: FileAccess.Write));
        RandomAccess.Write(file, new byte[bytes - (position % bytes)], (long)(position % bytes));
        RandomAccess.FlushToDisk(file);
    }

    /// <summary>Reads eight bytes. A record begins with its length in four.</summary>
    private ulong Read(string segment, ulong offset)
    {
        using var file = files.Run(() => File.OpenHandle(data.GetPath($"pg_wal/{segment}"), share: FileShare.ReadWrite));
        Span<byte> value = stackalloc byte[sizeof(ulong)];
        return RandomAccess.Read(file, value, (long)offset) == value.Length ? BinaryPrimitives.ReadUInt64LittleEndian(value) : 0;
    }
}
