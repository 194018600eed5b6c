using Membership.Failover.Table;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests which copy of an OCF agent is promoted after the primary has crashed. Node 1 always has the highest score.</summary>
public sealed class FailedPrimaryTests
{
    private static readonly NodeId First = new(1);

    [Theory]
    [InlineData("", 1, "2 starts db, 1 starts db@n1")]
    [InlineData(" prefer=1 failback=always", 1, "2 starts db, 1 starts db@n1")]
    [InlineData("", 0, "1 starts db@n1, 1 starts db")]
    public void Promotable_copy_that_kept_running_takes_over_first(string options, int secondaryScore, string starts)
    {
        var specs = ResourceSpecParser.Parse($"db type=ocf with_copy=db{options}; db type=ocf copies=1,2");
        var table = TestTable.Create(2, [.. specs.Select(static spec => spec with { Replication = new() })]);
        RunKeepers(table, secondaryScore);
        table.Apply(First, new Operation.ResourceCommand("db", ResourceAction.Move, First));

        table.Apply(First, new Operation.Troubled("db@n1", table.State.Catalog.Entries[1].StartNumber, Trouble.Stopping, "it crashed"));

        Assert.Equal(starts, string.Join(", ", RunKeepers(table, secondaryScore)));
    }

    [Fact]
    public void Move_of_the_primary_is_not_shown_on_its_copies()
    {
        var specs = ResourceSpecParser.Parse("db type=ocf with_copy=db; db type=ocf copies=1,2");
        var table = TestTable.Create(2, [.. specs.Select(static spec => spec with { Replication = new() })]);
        RunKeepers(table, secondaryScore: 1);

        table.Apply(First, new Operation.ResourceCommand("db", ResourceAction.Move, First));

        Assert.Equal(
            [("db", First), ("db@n1", null), ("db@n2", (NodeId?)null)],
            table.Describe(isLive: true).Resources.Select(static resource => (resource.Spec.Name, resource.MovedTo)));
    }

    [Fact]
    public void Secondary_starts_beside_an_unmanaged_follower_of_the_primary()
    {
        var specs = ResourceSpecParser.Parse("db type=ocf with_copy=db; db type=ocf copies=1,2; web unit=web with=db");
        var table = TestTable.Create(2, [.. specs[..^1].Select(static spec => spec with { Replication = new() }), specs[^1]]);
        RunKeepers(table, secondaryScore: 1);
        table.Apply(new NodeId(2), new Operation.ProbeReport(table.Position, [], ["web"]));

        table.Apply(First, new Operation.ResourceCommand("db@n2", ResourceAction.Restart, default));

        Assert.Equal(["2 starts db@n2"], RunKeepers(table, secondaryScore: 1));
    }

    /// <summary>Completes all notifications, starts and stops, and returns the starts.</summary>
    private static List<string> RunKeepers(ResourceTable table, int secondaryScore)
    {
        const int Rounds = 30;
        List<string> starts = [];
        foreach (var entry in Enumerable.Repeat(table.State.Catalog.Entries, Rounds).SelectMany(static entries => entries))
        {
            if (table.FindCopySet("db")?.Transition is { Awaited: [var awaited, ..] } transition)
                table.Apply(awaited, new Operation.Notified("db", transition.Number, transition.Phase));
            if (entry.Activity.ActiveGrant is not { Node: var node, Number: var number } grant) continue;
            if (grant.IsStopping) table.Apply(node, new Operation.Ended(entry.Name, number, entry.AwaitsStopAfterFailure, false, ""));
            if (grant.Phase != GrantPhase.Starting) continue;
            starts.Add($"{node} starts {entry.Name}");
            var report = new CopyReport("db", number, CopyState.Idle) { Score = node == First ? 1000 : secondaryScore };
            if (entry.Spec.CopyOf is not null) table.Apply(node, new Operation.CopiesReported([report]));
            table.Apply(node, new Operation.Runs(entry.Name, number));
        }

        return starts;
    }
}
