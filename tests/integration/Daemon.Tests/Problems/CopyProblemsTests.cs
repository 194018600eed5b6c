using Membership.Daemon.Problems;
using Membership.Failover;
using Membership.KeeperContract;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;

namespace Membership.Daemon.Tests.Problems;

/// <summary>Tests the advice for the copy on n2, which is behind the primary on n1.</summary>
public sealed class CopyProblemsTests
{
    [Theory]
    [InlineData("postgresql", CopyState.Idle, CopyConditions.None, "If this lasts, read the keeper's log on n2.")]
    [InlineData("postgresql", CopyState.Idle, CopyConditions.CannotConnect, "Check the replication link between n2 and n1.")]
    [InlineData("drbd", CopyState.Idle, CopyConditions.None, "Check the replication link between n2 and n1.")]
    [InlineData("drbd", CopyState.Copying, CopyConditions.None, "check the disk of n2 and the replication link between n2 and n1.")]
    public void Advice_depends_on_whether_the_copy_is_busy_disconnected_or_catching_up(
        string type, CopyState state, CopyConditions conditions, string advice)
    {
        var spec = new ResourceSpec("db", type, "{}") { Replication = new ReplicationSpec() };
        DataCopy[] copies =
        [
            new(NodeIdAt(0), true, false, new CopyReport("db", 1, CopyState.Primary) { Identity = 1, Branch = 1, IsUsable = true }),
            new(NodeIdAt(1), true, false, new CopyReport("db", 1, state) { Identity = 2, Branch = 1, Conditions = conditions }),
        ];
        var record = new InSyncRecord(1, [new CopyId(NodeIdAt(0), 1)], [], []) { RoleStart = 1 };
        var set = new CopySet(spec, copies, record, IsCurrent: true) { Primary = new(NodeIdAt(0), 1, IsRunning: true, IsStopping: false) };
        var db = CreateResourceStatus(ResourceState.Running) with { Spec = spec, CopySet = set };

        var problem = Assert.Single(CopyProblems.Detect(new ProblemFactsBuilder(2) { Resources = CreateFailoverState(db) }.Facts));

        Assert.EndsWith(advice, problem.NextStep, StringComparison.Ordinal);
    }
}
