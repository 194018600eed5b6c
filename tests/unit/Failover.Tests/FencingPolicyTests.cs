using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Tests;

/// <summary>Tests the fencing decisions and steps alone, on a table in which nodes 1 and 2 are members and node 3 is absent.</summary>
public sealed class FencingPolicyTests : IFencingDemand
{
    private static readonly NodeId Executor = new(1), Other = new(2), Absent = new(3);

    private readonly ActivityTable _activity = new();
    private readonly FencingState _state = new(new FencingRecords());
    private readonly InstanceActivity _db = new("db", new InstanceTraits { IsExclusive = true, CanProbe = true, IsRunByKeeper = true });
    private QuorumState _quorum = new(null, true, 2, 2, 3, "", [], 1, false, false, default);

    public FencingPolicyTests()
    {
        var report = new MemberReport(KeeperState.Answering, false, 1, []);
        ViewReconciliation.Install(
            _activity, new ViewStart(new LogPosition(1, 0), [new(Executor, 1, report), new(Other, 1, report)], IsClear: true));
        _activity.Add(_db);
        Apply(Executor, new Operation.FenceCapabilities([new FenceCapability(Absent, true, true, "on")]));
    }

    IEnumerable<InstanceActivity> IFencingDemand.Waiting => _db.IsHeld ? [] : [_db];

    IEnumerable<InstanceActivity> IFencingDemand.Managed => _db.IsHeld ? [] : [_db];

    private FencingPolicy Policy => new(_state, _activity, this, _quorum);

    private ulong AbsenceId => _activity.Nodes.Absences.Of(Absent);

    [Theory]
    [InlineData(nameof(DoubtCause.LostGrant), nameof(FencingNeed.Off))]
    [InlineData(nameof(DoubtCause.Unmanaged), nameof(FencingNeed.Off))]
    [InlineData(nameof(DoubtCause.MayHaveActed), nameof(FencingNeed.Off))]
    [InlineData(nameof(DoubtCause.NotProbed), nameof(FencingNeed.Status))]
    public void Every_doubt_except_a_missing_probe_justifies_fencing(string cause, string need)
    {
        Assert.Equal(FencingNeed.Nothing, Policy.GetNeed(Absent));

        AddDoubt(Enum.Parse<DoubtCause>(cause));

        Assert.Equal(need, Policy.GetNeed(Absent).ToString());
    }

    [Fact]
    public void Lost_grant_of_an_ordinary_instance_needs_no_fence_device()
    {
        _db.Traits = _db.Traits with { IsExclusive = false };
        _db.SetDoubt(new Doubt(Absent, DoubtCause.LostGrant, default));

        Assert.Equal(FencingNeed.Nothing, Policy.GetNeed(Absent));
    }

    [Fact]
    public void Node_is_not_fenced_within_its_restart_lease()
    {
        AddDoubt(DoubtCause.LostGrant);

        _activity.Nodes.RestartLeases[Absent] = new RestartLease(1, 10_000);

        Assert.Equal(FencingNeed.Nothing, Policy.GetNeed(Absent));
    }

    [Fact]
    public void Node_that_left_cleanly_is_fenced_only_on_an_operator_command()
    {
        AddDoubt(DoubtCause.MayHaveActed);
        _state.Records.GetOrAdd(Absent).HasLeftCleanly = true;
        Assert.Equal(FencingNeed.Status, Policy.GetNeed(Absent));

        Apply(Other, new Operation.PowerCommand(Absent, IsOn: false));

        Assert.Equal(FencingNeed.Off, Policy.GetNeed(Absent));
    }

    [Fact]
    public void Node_is_not_fenced_before_its_lease_has_expired()
    {
        AddDoubt(DoubtCause.LostGrant);
        _activity.Nodes.IsClear = false;

        Assert.False(Policy.CanFence(Absent));
        Apply(Executor, new Operation.FenceDecided(Absent, AbsenceId, 1000, false));

        Assert.Null(_state.Records.FenceOperation);
    }

    [Fact]
    public void Successful_fencing_ends_the_doubts_and_asks_for_a_power_on()
    {
        AddDoubt(DoubtCause.LostGrant);
        AddDoubt(DoubtCause.Unmanaged);

        Fence(Executor, PowerStatus.Off);

        Assert.True(_db.IsInactive);
        Assert.Equal(FencingNeed.On, Policy.GetNeed(Absent));
    }

    [Fact]
    public void Result_from_another_member_than_the_executor_is_ignored()
    {
        AddDoubt(DoubtCause.LostGrant);

        Fence(Other, PowerStatus.Off);

        Assert.False(_db.IsInactive);
        Assert.Equal(FencingOutlookKind.InProgress, Policy.GetOutlook(Absent)?.Kind);
    }

    [Fact]
    public void Proof_about_another_absence_is_ignored()
    {
        AddDoubt(DoubtCause.LostGrant);

        Apply(Executor, new Operation.NodeProvedDown(Absent, AbsenceId + 1, DownProof.Devices, false));

        Assert.False(_db.IsInactive);
    }

    [Fact]
    public void Automatic_fencing_stops_after_the_hourly_limit_of_attempts()
    {
        AddDoubt(DoubtCause.LostGrant);

        for (var attempt = 0; attempt < NodeFencingState.AttemptsPerHourMax; attempt++)
        {
            Assert.True(Policy.CanFence(Absent));
            Apply(Executor, new Operation.FenceExpired(Fence(Executor, PowerStatus.On)));
        }

        Assert.False(Policy.CanFence(Absent));
        Assert.Equal(FencingOutlookKind.TooManyAttempts, Policy.GetOutlook(Absent)?.Kind);
    }

    [Theory]
    [InlineData(nameof(DoubtCause.LostGrant), false, true)]
    [InlineData(nameof(DoubtCause.LostGrant), true, false)]
    [InlineData(nameof(DoubtCause.Unmanaged), false, false)]
    public void Watchdog_is_proof_only_for_a_grant_on_a_node_that_cannot_be_quorate_alone(string cause, bool isQuorateAlone, bool isProof)
    {
        AddDoubt(Enum.Parse<DoubtCause>(cause));
        _quorum = _quorum with { NodesQuorateAlone = isQuorateAlone ? [Absent] : [] };
        _state.Records.GetOrAdd(Absent).Watchdog = 10_000;

        new FencingSteps(_state, _activity, this).OnLeasesExpired();

        Assert.Equal(isProof ? TimeSpan.FromSeconds(24) : null, Policy.GetWatchdogWait(Absent));
    }

    bool IFencingDemand.CanRunElsewhere(InstanceActivity instance, NodeId node) => true;

    bool IFencingDemand.WasFencedInVain(InstanceActivity instance, ulong number) => false;

    void IFencingDemand.OnMemberFenced(NodeId node)
    {
    }

    bool IFencingDemand.HasReleasedAllItCan(NodeId node) => true;

    bool IFencingDemand.IsStarting(string name) => false;

    private void AddDoubt(DoubtCause cause) => _db.SetDoubt(new Doubt(Absent, cause, default) { IsExclusiveInKeeper = true });

    /// <summary>Decides to fence the absent node, lets a member report the result, and returns the position of the decision.</summary>
    private LogPosition Fence(NodeId reporter, PowerStatus result)
    {
        Apply(Executor, new Operation.FenceDecided(Absent, AbsenceId, 1000, false));
        var decidedAt = _activity.Position;
        Apply(reporter, new Operation.FenceFinished(decidedAt, true, result, false, ""));
        return decidedAt;
    }

    private void Apply(NodeId sender, Operation operation)
    {
        _activity.Position = _activity.Position with { Step = _activity.Position.Step + 1 };
        new FencingSteps(_state, _activity, this).Apply(sender, operation);
    }

    bool IFencingDemand.WasLeftForHold(InstanceActivity instance, NodeId node) => false;

    bool IFencingDemand.IsKeptForHold(InstanceActivity instance, NodeId node) => false;
}
