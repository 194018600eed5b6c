using System.Numerics;
using Membership.Keeper.Postgres;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Tests where the WAL ends, with three records of which the second has its header on two pages.</summary>
public sealed class WalScanTests : IDisposable
{
    private const int Page = 8192, Segment = 1 << 20, First = 40, Second = Page - 8, Third = Page + 120, End = Third + 24;

    private readonly string _root = Directory.CreateTempSubdirectory("membership-wal-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(Segment - 1, Second, 0, End)]
    [InlineData(Segment - 1, Second, 0x40, Segment)]
    [InlineData(Segment - 1, First, 0, Third)]
    [InlineData(Page + 60, Second, 0, Second)]
    [InlineData(Page + 8, Second, 0, Second)]
    [InlineData(First + 3, Second, 0, First)]
    public void Log_ends_before_the_first_invalid_record(int damagedByte, int lastLink, byte lastKind, uint expected)
    {
        byte[] log = [.. new byte[First], .. Encode(Second - First, 0, 0), .. Encode(100, First, 0), .. Encode(24, lastLink, lastKind)];
        byte[] segment = [.. log[..Page], .. new byte[24], .. log[Page..], .. new byte[Segment - End]];
        BitConverter.GetBytes(Page).CopyTo(segment, Page + 8);
        segment[damagedByte] ^= 0xFF;

        Assert.Equal(expected, Scan(segment).End);
    }

    [Theory]
    [InlineData("membership\0", 7, 0x00, false)]
    [InlineData("membership\0" + "4711", 7, 0x80, false)]
    [InlineData("membership\0", 8, 0x80, true)]
    [InlineData("other_membership\0", 7, 0x00, true)]
    [InlineData("other\0", 7, 0x10, true)]   // prepare
    [InlineData("other\0", 7, 0xA0, false)]   // abort
    [InlineData("membership\0", 0, 0xB0, true)]   // commit prepared
    [InlineData("membership\0", 0, 0x40, true)]   // rollback prepared
    public void Outcome_of_any_transaction_but_the_keepers_counts_as_a_commit(string message, uint transaction, byte kind, bool expected)
    {
        byte[] log = [.. new byte[First], .. Encode(80, 0, 0, 21, message, 7), .. Encode(40, First, kind, 1, "", transaction)];

        Assert.Equal(((ulong)log.Length, expected), Scan([.. log, .. new byte[Segment - log.Length]]));
    }

    private (ulong End, bool HasCommit) Scan(byte[] segment)
    {
        Directory.CreateDirectory($"{_root}/pg_wal");
        File.WriteAllBytes($"{_root}/pg_wal/000000010000000000000000", segment);
        return WalScan.Run(new DataDirectory(_root, new OwnedFiles(Environment.UserName), stateId: 1), First, CancellationToken.None);
    }

    private static byte[] Encode(int length, long previous, byte kind, byte manager = 0, string ending = "", uint transaction = 0)
    {
        var start = (uint)length | ((ulong)transaction << 32);
        byte[] header = [.. BitConverter.GetBytes(start), .. BitConverter.GetBytes(previous), kind, manager, 0, 0];
        byte[] body = [.. new byte[length - 24 - ending.Length], .. ending.Select(static letter => (byte)letter)];
        var checksum = body.Concat(header).Aggregate(uint.MaxValue, static (sum, each) => BitOperations.Crc32C(sum, each));
        return [.. header, .. BitConverter.GetBytes(~checksum), .. body, .. new byte[-length & 7]];
    }
}
