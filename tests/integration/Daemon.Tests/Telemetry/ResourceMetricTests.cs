using Membership.Daemon.Metrics;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Namespaces;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Tests the metrics about resources.</summary>
public sealed class ResourceMetricTests
{
    internal const string ResourcesSection = "resources:\n  - { name: web, type: process, command: [/bin/web] }\n";

    private static readonly Instant Start = new(0);

    /// <summary>
    /// Acts as the keeper of a one-node cluster: reports the resource as started once the node assigns it, and waits until it is running.
    /// </summary>
    internal static async Task SimulateResourceStartAsync(TelemetryTestNode node)
    {
        node.Keeper.Status.SetResponding(true);
        await node.Host.InvokeAsync(loop => loop.Node.OnKeeper(loop.Now, [], loop), CancellationToken.None);
        var starting = await WaitForStateAsync(node, ResourceState.Starting);
        await node.Host.InvokeAsync(
            loop => loop.Node.OnKeeperEvent(loop.Now, new KeeperEvent.Running("web", starting.StartNumber), loop), CancellationToken.None);
        await WaitForStateAsync(node, ResourceState.Running);
    }

    private static async Task<string> GetMetricsPageAsync(TelemetryTestNode node) => (await node.GetAsync("metrics")).Text;

    [Fact]
    public async Task Resource_metrics_report_state_owner_failure_count_and_owner_age()
    {
        await using var node = await TelemetryTestNode.StartAsync(ResourcesSection);
        await SimulateResourceStartAsync(node);
        var running = await WaitForStateAsync(node, ResourceState.Running);

        var page = await GetMetricsPageAsync(node);
        await node.Host.InvokeAsync(
            loop => loop.Node.OnKeeperEvent(
                loop.Now, new KeeperEvent.Stopped("web", running.StartNumber, "it fell over", true, false), loop),
            CancellationToken.None);
        await WaitForStateAsync(node, ResourceState.Starting);
        var after = await GetMetricsPageAsync(node);

        Assert.Contains("\nmembership_resource_state{resource=\"web\",state=\"running\"} 1\n", page, StringComparison.Ordinal);
        Assert.Contains("\nmembership_resource_state{resource=\"web\",state=\"blocked\"} 0\n", page, StringComparison.Ordinal);
        Assert.Contains("\nmembership_resource_owner{resource=\"web\",node=\"n1\"} 1\n", page, StringComparison.Ordinal);
        Assert.Matches("\nmembership_resource_owner_age_seconds{resource=\"web\"} [0-9]", page);
        Assert.Contains("\nmembership_resource_failures{resource=\"web\"} 0\n", page, StringComparison.Ordinal);
        Assert.Contains("\nmembership_resource_section_differs 0\n", page, StringComparison.Ordinal);
        Assert.Contains("\nmembership_keeper_answering 1\n", page, StringComparison.Ordinal);
        Assert.Contains("\nmembership_resource_failures{resource=\"web\"} 1\n", after, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Node_without_quorum_exports_keeper_metrics_but_no_resource_metrics()
    {
        await using var node = await TelemetryTestNode.StartAsync(ResourcesSection, nodes: 3);

        var page = await GetMetricsPageAsync(node);

        Assert.Contains("\nmembership_keeper_answering 0\n", page, StringComparison.Ordinal);
        Assert.DoesNotContain("membership_resource_", page, StringComparison.Ordinal);
    }

    [Fact]
    public void Owner_age_counts_from_the_last_move_and_is_absent_if_the_daemon_did_not_see_the_move()
    {
        var metrics = new ResourceMetrics(static () => null);
        TimeSpan? Age(int seconds) =>
            metrics.TakeSnapshot(Start + TimeSpan.FromSeconds(seconds)).SinceOwnerChanged
                .Select(owner => (TimeSpan?)owner.Since)
                .SingleOrDefault();

        metrics.OnStateChanged(State(1), Start);
        Assert.Null(Age(5));                                          // the resource had this owner before the daemon started
        metrics.OnStateChanged(State(null), Start + TimeSpan.FromSeconds(10));
        Assert.Null(Age(11));
        metrics.OnStateChanged(State(2), Start + TimeSpan.FromSeconds(20));
        Assert.Equal(TimeSpan.FromSeconds(5), Age(25));
        metrics.OnStateChanged(State(null), Start + TimeSpan.FromSeconds(30));
        metrics.OnStateChanged(State(2), Start + TimeSpan.FromSeconds(40));   // restarted on the same node
        Assert.Equal(TimeSpan.FromSeconds(30), Age(50));
        metrics.OnStateChanged(State(1) with { IsPrimary = false }, Start + TimeSpan.FromSeconds(60));
        metrics.OnStateChanged(State(2), Start + TimeSpan.FromSeconds(70));
        Assert.Equal(TimeSpan.FromSeconds(60), Age(80));
        metrics.OnStateChanged(State(2) with { Resources = [] }, Start + TimeSpan.FromSeconds(90));
        metrics.OnStateChanged(State(2), Start + TimeSpan.FromSeconds(100));  // a new resource with the same name
        Assert.Equal(TimeSpan.FromSeconds(1), Age(101));
    }

    private static FailoverState State(ushort? owner)
    {
        var node = owner is { } id ? new NodeId(id) : (NodeId?)null;
        var web = new ResourceStatus(
            new ResourceSpec("web", "process", "{}"), ResourceState.Running, node, node, "", 1, false, false, null, [], [], null,
            Quorum.Outlook.Serving.Plain);
        return FailoverState.Unknown with { IsPrimary = true, Resources = [web] };
    }

    private static async Task<ResourceStatus> WaitForStateAsync(TelemetryTestNode node, ResourceState state)
    {
        ResourceStatus? web = null;
        await Eventually.HoldsAsync(
            $"the state {state}", () => (web = node.Resources.Current?.State.Resources.SingleOrDefault())?.State == state);
        return web!;   // not null: it has the state
    }
}
