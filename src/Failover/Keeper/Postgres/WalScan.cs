using System.Buffers.Binary;
using System.Numerics;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Postgres;

/// <summary>Reads the valid WAL in the files as a replay would, without a server.</summary>
internal sealed class WalScan(DataDirectory data) : IDisposable
{
    private const int HeaderBytes = 24, TransactionOffset = 4, PreviousOffset = 8, KindOffset = 16, ManagerOffset = 17, ChecksumOffset = 20;
    private const int Alignment = 8, KindMask = 0xF0, SegmentSwitch = 0x40, MessageManager = 21, OwnMessageBytesMax = 128;
    private const int TransactionManager = 1, OutcomeMask = 0x70, Commit = 0, Prepare = 0x10, CommitPrepared = 0x30, AbortPrepared = 0x40;

    private readonly ulong _segmentBytes = data.SegmentBytes;
    private readonly byte[] _page = new byte[WalTail.PageBytes];
    private (ulong Number, SafeFileHandle? File)? _segment;
    private ulong? _pageStart;
    private ulong _position;
    private uint? _ownTransaction;
    private bool _hasCommit;

    /// <summary>Returns the end of the last valid record, and whether one of them is an outcome that a client may have been told.</summary>
    /// <param name="start">The position of a record.</param>
    public static (ulong End, bool HasCommit) Run(DataDirectory data, ulong start, CancellationToken cancellationToken)
    {
        using var scan = new WalScan(data);
        return (scan.FindEnd(start, cancellationToken), scan._hasCommit);
    }

    public void Dispose() => _segment?.File?.Dispose();

    private ulong FindEnd(ulong start, CancellationToken cancellationToken)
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
        var (length, checksum, message) = (BinaryPrimitives.ReadInt32LittleEndian(header), uint.MaxValue, "");
        var isShortMessage = header[ManagerOffset] == MessageManager && length <= OwnMessageBytesMax;
        while (length > HeaderBytes && Take(length - HeaderBytes) is [_, ..] part)
        {
            (length, checksum) = (length - part.Length, Add(checksum, part));
            if (isShortMessage) message += Encoding.Latin1.GetString(part);
        }

        var stated = BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(ChecksumOffset));
        if (length != HeaderBytes || ~Add(checksum, header.AsSpan(0, ChecksumOffset)) != stated) return false;
        var transaction = BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(TransactionOffset));
        if (message.Contains($"\0{CommitMonitor.MessagePrefix}\0", StringComparison.Ordinal) && transaction != 0)
            _ownTransaction = transaction;
        _hasCommit |= header[ManagerOffset] == TransactionManager && transaction != _ownTransaction
            && (header[KindOffset] & OutcomeMask) is Commit or Prepare or CommitPrepared or AbortPrepared;
        return true;
    }

    private static uint Add(uint checksum, ReadOnlySpan<byte> bytes)
    {
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
            checksum = BitOperations.Crc32C(checksum, BinaryPrimitives.ReadUInt64LittleEndian(bytes));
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
        if (_segment?.Number != start / _segmentBytes)
        {
            Dispose();
            _segment = (start / _segmentBytes, data.FindSegment(start) is { } name ? data.OpenSegment(name) : null);
        }

        return _segment?.File is { } file && RandomAccess.Read(file, _page, (long)(start % _segmentBytes)) == _page.Length
            && BinaryPrimitives.ReadUInt64LittleEndian(_page.AsSpan((int)WalTail.PageAddressOffset)) == start;
    }
}
