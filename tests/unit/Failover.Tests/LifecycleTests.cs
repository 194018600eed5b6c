using Membership.Failover.Lifecycle;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests the order of starts and stops and the counting of failures, one transition at a time.</summary>
public sealed class LifecycleTests
{
    [Fact]
    public void Followers_are_reserved_with_their_leader_and_start_in_order()
    {
        var catalog = TestTable.CreateCatalog("a; b with=a; c with=b");
        Assert.Equal("a@1 Starting; b@1 Reserved; c@1 Reserved", Advance(catalog));

        ReportRunning(catalog, "a");

        Assert.Equal("a@1 Running; b@1 Starting; c@1 Reserved", Advance(catalog));
    }

    [Fact]
    public void Reservations_are_withdrawn_when_the_leader_stops()
    {
        var catalog = TestTable.CreateCatalog("a; b with=a");
        Advance(catalog);

        Command(catalog, "a", ResourceAction.Stop);

        Assert.Equal("a@1 Stopping", Advance(catalog));
    }

    [Fact]
    public void Group_moves_by_stopping_its_follower_first()
    {
        var catalog = CreateRunning("a; b with=a");

        Command(catalog, "a", ResourceAction.Move, 2);
        Assert.Equal("a@1 Running; b@1 Stopping", Advance(catalog));
        ReportEnded(catalog, "b");
        Assert.Equal("a@1 Stopping", Advance(catalog));
        ReportEnded(catalog, "a");

        Assert.Equal("a@2 Starting; b@2 Reserved", Advance(catalog));
    }

    [Fact]
    public void Dependency_delays_a_start_but_its_stop_does_not_stop_the_dependent()
    {
        var catalog = TestTable.CreateCatalog("a; b after=a");
        Assert.Equal("a@1 Starting", Advance(catalog));
        ReportRunning(catalog, "a");
        Assert.Equal("a@1 Running; b@2 Starting", Advance(catalog));

        Command(catalog, "a", ResourceAction.Stop);

        Assert.Equal("a@1 Stopping; b@2 Starting", Advance(catalog));
    }

    [Fact]
    public void Instance_moves_after_it_has_used_up_its_restarts()
    {
        var catalog = CreateRunning("a restarts=1");

        ReportEnded(catalog, "a", hasFailed: true);
        Assert.Equal("a@1 Starting", Advance(catalog));
        ReportEnded(catalog, "a", hasFailed: true);

        Assert.Equal("a@2 Starting", Advance(catalog));
    }

    [Fact]
    public void End_of_the_lease_is_not_counted_as_a_failure()
    {
        var catalog = CreateRunning("a");

        ReportEnded(catalog, "a", hasFailed: true, hasLeaseEnded: true);

        Assert.Empty(catalog.Entries[0].Record.Failures);
    }

    [Fact]
    public void Report_about_an_earlier_start_changes_nothing()
    {
        var catalog = CreateRunning("a");
        var entry = catalog.Entries[0];

        InstanceEvents.OnEnded(catalog, entry, new NodeId(1), new Operation.Ended("a", entry.StartNumber - 1, true, false, ""));

        Assert.Equal("a@1 Running", Advance(catalog));
        Assert.Empty(entry.Record.Failures);
    }

    [Fact]
    public void New_settings_restart_an_instance_only_after_its_hold_is_released()
    {
        var catalog = CreateRunning("a");
        Command(catalog, "a", ResourceAction.Hold);

        catalog.Configure([catalog.Entries[0].Spec with { Settings = """{"port":80}""" }]);
        Assert.Equal("a@1 Running", Advance(catalog));
        Command(catalog, "a", ResourceAction.Release);

        Assert.Equal("a@1 Stopping", Advance(catalog));
    }

    [Fact]
    public void Renamed_exclusive_instance_starts_after_its_predecessor_has_stopped()
    {
        var catalog = CreateRunning("old exclusive");

        catalog.Configure(ResourceSpecParser.Parse("new exclusive prefer=2"));
        Assert.Equal("old@1 Stopping", Advance(catalog));
        ReportEnded(catalog, "old");

        Assert.Equal("new@2 Starting", Advance(catalog));
        Assert.Null(catalog.Find("old"));
    }

    private static InstanceCatalog CreateRunning(string resources)
    {
        var catalog = TestTable.CreateCatalog(resources);
        foreach (var entry in catalog.Entries)
        {
            Advance(catalog);
            ReportRunning(catalog, entry.Name);
        }

        return catalog;
    }

    /// <summary>Takes all possible transitions and returns the grants.</summary>
    private static string Advance(InstanceCatalog catalog)
    {
        Transitions.Advance(catalog, TestTable.CreateCandidates(2));
        return string.Join(
            "; ", from entry in catalog.Entries from grant in entry.Activity.Grants select $"{entry.Name}@{grant.Node} {grant.Phase}");
    }

    private static void Command(InstanceCatalog catalog, string name, ResourceAction action, ushort node = 0) =>
        InstanceEvents.OnCommand(catalog, catalog.Find(name)!, new Operation.ResourceCommand(name, action, new NodeId(node)));

    private static void ReportRunning(InstanceCatalog catalog, string name)
    {
        var entry = catalog.Find(name)!;
        InstanceEvents.OnRunning(entry, entry.Holder!.Value, entry.StartNumber);
    }

    private static void ReportEnded(InstanceCatalog catalog, string name, bool hasFailed = false, bool hasLeaseEnded = false)
    {
        var entry = catalog.Find(name)!;
        InstanceEvents.OnEnded(catalog, entry, entry.Holder!.Value,
            new Operation.Ended(name, entry.StartNumber, hasFailed, hasLeaseEnded, ""));
    }
}
