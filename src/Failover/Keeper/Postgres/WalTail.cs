using System.Buffers.Binary;
using System.Security.Cryptography;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Postgres;

/// <summary>The hash of some bytes within one segment.</summary>
internal sealed record WalDigest(ulong Start, int Length, string Sha256);

/// <summary>Tells damaged WAL from a last record of which only the beginning has arrived. The replay stops at either.</summary>
internal sealed class WalTail(DataDirectory data)
{
    public const ulong PageBytes = 8192, PageHeaderBytes = 24, SegmentHeaderBytes = 40, PageTimelineOffset = 4, PageAddressOffset = 8;

    private const ulong DigestBytesMax = 16 << 20;

    /// <summary>Returns the end of the last complete record that a standby has confirmed.</summary>
    public ulong FindEnd(StandbySnapshot standby) =>
        HasReplayedAll(standby.Replayed, standby.Received) ? standby.Replayed : standby.Received;

    /// <summary>Returns the hash of the WAL that precedes a position in its segment.</summary>
    public WalDigest DigestBefore(ulong end)
    {
        var segmentBytes = data.SegmentBytes;
        var bytes = new byte[Math.Min(((end - 1) % segmentBytes) + 1, DigestBytesMax)];
        var start = end - (ulong)bytes.Length;
        using var file = data.OpenSegment(data.FindSegment(start) ?? throw new ResourceException("its last WAL segment is missing"));
        RandomAccess.Read(file, bytes, (long)(start % segmentBytes));
        return new WalDigest(start, bytes.Length, Convert.ToHexString(SHA256.HashData(bytes)));
    }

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
        var (bytes, timeline, written) = (data.SegmentBytes, data.Timeline, 0UL);
        foreach (var name in data.Segments.Where(name => LogPositions.GetTimeline(name) == timeline))
        {
            var start = LogPositions.GetStart(name, bytes);
            if (start + bytes <= replayed) continue;
            using var file = data.OpenSegment(name);

            // The pages of a recycled segment still have their earlier addresses, or after a promotion their earlier timeline.
            if (Read(file, PageAddressOffset) != start) continue;
            for (var at = 0UL; at < bytes; at += step)
            {
                if (Read(file, at + PageAddressOffset) == start + at && (uint)Read(file, at + PageTimelineOffset) == timeline)
                    written = Math.Max(written, start + at);
            }
        }

        return !HasReplayedAll(replayed, written);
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
            data.Files.Delete(data.GetPath($"pg_wal/archive_status/{name}.ready"));
            data.Files.Delete(data.GetPath($"pg_wal/{name}"));
        }

        using var file = data.OpenSegment(last, FileAccess.Write);
        RandomAccess.Write(file, new byte[bytes - (position % bytes)], (long)(position % bytes));
        RandomAccess.FlushToDisk(file);
    }

    private ulong Read(string segment, ulong offset)
    {
        using var file = data.OpenSegment(segment);
        return Read(file, offset);
    }

    /// <summary>Reads eight bytes. A record begins with its length in four.</summary>
    private static ulong Read(SafeFileHandle file, ulong offset)
    {
        Span<byte> value = stackalloc byte[sizeof(ulong)];
        return RandomAccess.Read(file, value, (long)offset) == value.Length ? BinaryPrimitives.ReadUInt64LittleEndian(value) : 0;
    }
}
