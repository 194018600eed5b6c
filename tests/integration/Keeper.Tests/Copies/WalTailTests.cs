using Membership.Keeper.Postgres;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Tests how a replay that stops before the received position is judged.</summary>
public sealed class WalTailTests : IDisposable
{
    private const int Page = 8192, Segment = 1 << 20;

    private readonly string _root = Directory.CreateTempSubdirectory("membership-wal-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(800, 800, 800, 0, true)]
    [InlineData(800, 1600, 800, Page, false)]
    [InlineData(800, Page, 800, 0, false)]
    [InlineData(800, Page, 800, Page - 800, false)]
    [InlineData(800, Page, 800, Page - 799, true)]
    [InlineData(800, 2 * Page, 800, (2 * Page) - 824, false)]
    [InlineData(800, 2 * Page, 800, (2 * Page) - 823, true)]
    [InlineData(0, Page, 40, Page, true)]
    [InlineData(Page, 2 * Page, Page + 24, Page, true)]
    [InlineData(Segment + 800, Segment + Page, 800, Page, false)]
    public void Only_an_incomplete_last_record_may_be_left(uint replayed, uint received, int recordAt, int recordLength, bool expected) =>
        Assert.Equal(expected, CreateTail((recordAt, recordLength)).HasReplayedAll(replayed, received));

    [Theory]
    [InlineData(100, Page, 1, true)]
    [InlineData(100, Page, 0, false)]
    [InlineData(100, Segment + Page, 1, false)]
    [InlineData(3 * Page, Page, 1, false)]
    public void Page_of_the_same_log_beyond_the_last_record_shows_damage(int recordLength, int pageAddress, int timeline, bool expected) =>
        Assert.Equal(expected, CreateTail((800, recordLength), (Page + 4, timeline), (Page + 8, pageAddress)).HasRecordsAfter(800));

    [Theory]
    [InlineData(100, Segment, true)]
    [InlineData(100, 0, false)]
    [InlineData(Segment, Segment, false)]
    public void Only_a_later_segment_rules_out_a_power_cut(int recordLength, int nextAddress, bool expected)
    {
        var tail = CreateTail((800, recordLength), (Page + 4, 1), (Page + 8, Page));
        byte[] next = [0, 0, 0, 0, 1, 0, 0, 0, .. BitConverter.GetBytes(nextAddress), .. new byte[Segment - 12]];
        File.WriteAllBytes($"{_root}/pg_wal/000000010000000000000001", next);

        Assert.Equal(expected, tail.HasSegmentsAfter(800));
    }

    [Fact]
    public void Incomplete_record_is_erased_with_its_later_segments()
    {
        var tail = CreateTail((796, -1), (800, 3 * Segment), (Segment - Page + 8, Segment - Page));
        File.WriteAllBytes($"{_root}/pg_wal/000000010000000000000001", new byte[Segment]);
        Assert.True(tail.FillsSegment(800));

        tail.EraseFrom(800);

        Assert.False(tail.FillsSegment(800));
        Assert.Equal(799, File.ReadAllBytes(Assert.Single(Directory.GetFiles($"{_root}/pg_wal"))).AsSpan().LastIndexOfAnyExcept((byte)0));
    }

    [Fact]
    public void Digest_covers_the_segment_up_to_the_end_and_nothing_after_it()
    {
        var digest = CreateTail((100, 1), (800, 1)).DigestBefore(800);

        Assert.Equal((0UL, 800), (digest.Start, digest.Length));
        Assert.Equal(digest, CreateTail((100, 1), (800, 2)).DigestBefore(800));
        Assert.NotEqual(digest, CreateTail((100, 2), (800, 1)).DigestBefore(800));
        Assert.Equal(Segment, CreateTail().DigestBefore(Segment).Length);
    }

    private WalTail CreateTail(params (int Offset, int Value)[] contents)
    {
        var (segment, files) = (new byte[Segment], new OwnedFiles(Environment.UserName));
        foreach (var (offset, value) in contents) BitConverter.GetBytes(value).CopyTo(segment, offset);
        Directory.CreateDirectory($"{_root}/pg_wal");
        File.WriteAllBytes($"{_root}/pg_wal/000000010000000000000000", segment);
        return new WalTail(new DataDirectory(_root, files, stateId: 1));
    }
}
