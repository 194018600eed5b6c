using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests;

/// <summary>Tests that a copy which has restarted is promoted for its content, and not for its identity alone.</summary>
public sealed class ColdCopyTests
{
    private const ulong Recorded = 100;

    private static readonly NodeId First = new(1), Second = new(2);

    [Theory]
    [InlineData(200, 200, null)]
    [InlineData(201, 200, null)]
    [InlineData(199, 200, PromotionObstacle.Behind)]
    [InlineData(200, null, PromotionObstacle.Recovering)]
    [InlineData(null, 200, PromotionObstacle.Recovering)]
    public void Cold_copy_is_compared_with_the_other_in_sync_copy(int? own, int? other, PromotionObstacle? expected) =>
        Assert.Equal(expected, CreateSet(Report(First, own), Started(Report(Second, other))).FindObstacle(First));

    [Theory]
    [InlineData(99, PromotionObstacle.Behind)]
    [InlineData(100, null)]
    public void Cold_copy_without_its_peer_is_compared_with_the_recorded_offset(int own, PromotionObstacle? expected) =>
        Assert.Equal(expected, CreateSet(Report(First, own), new DataCopy(Second, false, false, null)).FindObstacle(First));

    [Fact]
    public void Cold_copy_waits_for_a_peer_that_is_starting_but_not_for_one_that_is_stopped()
    {
        Assert.Equal(PromotionObstacle.Recovering, CreateSet(Report(First, 200), Started(null)).FindObstacle(First));
        Assert.Null(CreateSet(Report(First, 200), Started(null) with { IsStarted = false }).FindObstacle(First));
    }

    [Fact]
    public void Cold_copy_ignores_a_peer_that_has_failed_or_is_not_in_sync()
    {
        Assert.Null(CreateSet(Report(First, 200), Started(Report(Second, null) with { State = CopyState.Failed })).FindObstacle(First));
        Assert.Null(CreateSet(Report(First, 200), Started(Report(Second, 900) with { Identity = 77 })).FindObstacle(First));
    }

    [Fact]
    public void Cold_copy_that_could_acknowledge_nothing_waits_for_a_peer_that_is_down_for_any_reason()
    {
        DataCopy[] down =
        [
            new(Second, false, false, null), Started(null) with { IsStarted = false },
            Started(Report(Second, null) with { State = CopyState.Failed }),
        ];

        Assert.All(down, static peer => Assert.Equal(PromotionObstacle.AwaitsPeer, FindObstacle(peer, minInSync: 2)));
        Assert.All(down, static peer => Assert.Null(FindObstacle(peer, minInSync: 1)));
        Assert.Null(FindObstacle(Started(Report(Second, null) with { State = CopyState.Empty, Identity = 77 }), minInSync: 2));

        static PromotionObstacle? FindObstacle(DataCopy peer, int minInSync)
        {
            var set = CreateSet(Report(First, 200), peer);
            return (set with { PrefersLongestLog = true, Spec = set.Spec with { Replication = new() { MinInSync = minInSync } } })
                .FindObstacle(First);
        }
    }

    [Fact]
    public void Copy_that_has_been_streaming_takes_over_without_waiting_for_the_former_primary()
    {
        var warm = Report(First, null) with { Conditions = CopyConditions.None };

        Assert.Null(CreateSet(warm, Started(Report(Second, null))).FindObstacle(First));
    }

    [Fact]
    public void Copy_that_is_going_down_is_not_promoted_on_its_last_report()
    {
        var stuck = Started(Report(Second, 200) with { Conditions = CopyConditions.None }) with { IsGoingDown = true };

        Assert.Equal(PromotionObstacle.NotReported, CreateSet(Report(First, 200), stuck).FindObstacle(Second));
    }

    [Fact]
    public void Cold_copy_waits_for_the_position_of_a_peer_that_kept_running()
    {
        var set = CreateSet(Report(First, 200), Started(Report(Second, null) with { Conditions = CopyConditions.None }));

        Assert.Equal(PromotionObstacle.Recovering, set.FindObstacle(First));
    }

    [Theory]
    [InlineData(199, PromotionObstacle.Behind)]
    [InlineData(null, PromotionObstacle.Recovering)]
    [InlineData(200, null)]
    public void Role_that_was_granted_before_a_crash_was_reported_is_no_exemption(int? own, PromotionObstacle? expected)
    {
        var report = Report(First, own) with { IsUsable = own is not null };
        var set = CreateSet(report, Started(Report(Second, 200)));

        Assert.Equal(expected, (set with { Primary = new(First, 7, IsRunning: false, IsStopping: false) }).FindObstacle(First));
    }

    [Fact]
    public void Conditions_survive_the_wire_format()
    {
        CopyReport[] reports =
        [
            Report(First, 5) with { Conditions = CopyConditions.Cold | CopyConditions.NeedsAttention },
            Report(Second, 5) with { Switchover = new(IsLagging: true, NeedsPreparation: false, [new("feed", FollowsPrimary: true)]) },
        ];
        var writer = new StateWriter();
        CopyReport.WriteAll(writer, reports);
        var reader = new StateReader(writer.ToArray());

        Assert.Equal(reports, CopyReport.ReadAll(ref reader));
    }

    [Fact]
    public void Copy_with_other_data_than_the_record_names_is_not_promoted_at_any_position() => Assert.Equal(
        PromotionObstacle.Replaced, CreateSet(Report(First, 300) with { Identity = 9 }, Started(Report(Second, 200))).FindObstacle(First));

    private static CopyReport Report(NodeId node, int? offset) => new("db", 1, CopyState.Idle)
    {
        Identity = node.Value,
        Branch = 1,
        IsUsable = true,
        Conditions = CopyConditions.Cold,
        Position = offset is { } end ? new CopyPosition(1, 1, (ulong)end, false) : null,
    };

    private static DataCopy Started(CopyReport? report) => new(Second, true, false, report) { IsStarted = true };

    private static CopySet CreateSet(CopyReport own, DataCopy other) => new(
        new ResourceSpec("db", "postgresql", "{}") { Replication = new() }, [Started(own) with { Node = First }, other],
        new InSyncRecord(1, [new(First, 1), new(Second, 2)], [First, Second], []) { LogOffset = Recorded }, IsCurrent: true);
}
