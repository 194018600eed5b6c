using System.Buffers.Binary;
using System.Numerics;

namespace Membership.Keeper.Postgres;

/// <summary>Finds the end of the valid WAL in the files, as a replay would, for a standby that cannot be asked.</summary>
internal sealed class WalScan(DataDirectory data, OwnedFiles files)
{
    private const int HeaderBytes = 24, PreviousOffset = 8, KindOffset = 16, ManagerOffset = 17, ChecksumOffset = 20;
    private const int Alignment = 8, KindMask = 0xF0, SegmentSwitch = 0x40;

    private readonly ulong _segmentBytes = data.SegmentBytes;
    private readonly byte[] _page = new byte[WalTail.PageBytes];
    private ulong? _pageStart;
    private (ulong Number, string? Name)? _segment;
    private ulong _position;

    /// <summary>Returns the position after the last valid record.</summary>
    /// <param name="start">The position of a record.</param>
    public ulong FindEnd(ulong start, CancellationToken cancellationToken)
    {
        var header = new byte[HeaderBytes];
        ulong? previous = null;
        for (_position = start; ; cancellationToken.ThrowIfCancellationRequested())
        {
            var end = _position;
            var first = Take(HeaderBytes);
            var at = _position - (ulong)first.Length;
            first.CopyTo(header);
            if (first.Length < HeaderBytes)
            {
                if (Take(HeaderBytes - first.Length) is not [_, ..] rest) return end;
                rest.CopyTo(header.AsSpan(first.Length));
            }

            var link = BinaryPrimitives.ReadUInt64LittleEndian(header.AsSpan(PreviousOffset));
            if (link != (previous ?? link) || !TakeBody(header)) return end;
            var unit = header[ManagerOffset] == 0 && (header[KindOffset] & KindMask) == SegmentSwitch ? _segmentBytes : Alignment;
            (previous, _position) = (at, (_position + unit - 1) / unit * unit);
        }
    }

    /// <summary>Returns true if the record is complete and has the checksum that its header states.</summary>
    private bool TakeBody(byte[] header)
    {
        var (length, checksum) = (BinaryPrimitives.ReadInt32LittleEndian(header), uint.MaxValue);
        while (length > HeaderBytes && Take(length - HeaderBytes) is [_, ..] part)
            (length, checksum) = (length - part.Length, Add(checksum, part));
        return length == HeaderBytes
            && ~Add(checksum, header.AsSpan(0, ChecksumOffset)) == BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(ChecksumOffset));
    }

    private static uint Add(uint checksum, ReadOnlySpan<byte> bytes)
    {
        foreach (var each in bytes) checksum = BitOperations.Crc32C(checksum, each);
        return checksum;
    }

    /// <summary>Returns the next bytes up to the end of their page, or none if that page has not been written.</summary>
    private ReadOnlySpan<byte> Take(int countMax)
    {
        var start = _position - (_position % WalTail.PageBytes);
        if (_pageStart != start && !LoadPage(start)) return [];
        if (_position == start) _position += start % _segmentBytes == 0 ? WalTail.SegmentHeaderBytes : WalTail.PageHeaderBytes;
        var offset = (int)(_position - start);
        var bytes = _page.AsSpan(offset, Math.Min(countMax, _page.Length - offset));
        (_pageStart, _position) = (start, _position + (ulong)bytes.Length);
        return bytes;
    }

    private bool LoadPage(ulong start)
    {
        if (_segment?.Number != start / _segmentBytes) _segment = (start / _segmentBytes, data.FindSegment(start));
        if (_segment?.Name is not { } name) return false;
        using var file = files.Run(() => File.OpenHandle(data.GetPath($"pg_wal/{name}"), share: FileShare.ReadWrite));
        return RandomAccess.Read(file, _page, (long)(start % _segmentBytes)) == _page.Length
            && BinaryPrimitives.ReadUInt64LittleEndian(_page.AsSpan((int)WalTail.PageAddressOffset)) == start;
    }
}
