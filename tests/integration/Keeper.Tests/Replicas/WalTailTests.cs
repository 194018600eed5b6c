using Membership.Keeper.Postgres;

namespace Membership.Keeper.Tests.Replicas;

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
    [InlineData(100, Page, true)]
    [InlineData(100, Segment + Page, false)]
    [InlineData(3 * Page, Page, false)]
    public void Page_of_the_same_log_beyond_the_last_record_shows_damage(int recordLength, int pageAddress, bool expected) =>
        Assert.Equal(expected, CreateTail((800, recordLength), (Page + 8, pageAddress)).HasRecordsAfter(800));

    private WalTail CreateTail(params (int Offset, int Value)[] contents)
    {
        var (segment, files) = (new byte[Segment], new OwnedFiles(Environment.UserName));
        foreach (var (offset, value) in contents) BitConverter.GetBytes(value).CopyTo(segment, offset);
        Directory.CreateDirectory($"{_root}/pg_wal");
        File.WriteAllBytes($"{_root}/pg_wal/000000010000000000000000", segment);
        return new WalTail(new DataDirectory(_root, files, stateId: 1), files);
    }
}
