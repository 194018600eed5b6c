using Membership.Daemon.Metrics;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Tests the metrics about resources.</summary>
public sealed class ResourceMetricTests
{
    internal const string Section = "resources:\n  - { name: web, type: process, command: [/bin/web] }\n";

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private static readonly Instant Start = new(0);

    /// <summary>Acts as the keeper of a one-node cluster: reports the resource as started once the node assigns it, and waits until it is running.</summary>
    internal static async Task RunAsync(OneNode node)
    {
        node.Resources.SetKeeperStatus(true);
        await node.Host.InvokeAsync(loop => loop.Node.OnKeeper(loop.Now, [], loop), CancellationToken.None);
        var starting = await UntilAsync(node, ResourceState.Starting);
        await node.Host.InvokeAsync(loop => loop.Node.OnResourceStarted(loop.Now, "web", starting.StartNumber, loop), CancellationToken.None);
        await UntilAsync(node, ResourceState.Running);
    }

    /// <summary>Fetches the metrics page, with retries. On a busy host, the ring thread's first response may take longer than the page waits for it.</summary>
    private static async Task<string> PageAsync(OneNode node)
    {
        for (var left = 20; ; left--)
        {
            var page = (await node.GetAsync("metrics")).Text;
            if (left == 0 || !page.StartsWith("the ring thread has not responded yet", StringComparison.Ordinal)) return page;
        }
    }

    [Fact]
    public async Task A_resource_has_its_state_owner_failures_and_the_time_with_its_owner()
    {
        await using var node = await OneNode.StartAsync(Section);
        await RunAsync(node);
        var running = await UntilAsync(node, ResourceState.Running);

        var page = await PageAsync(node);
        await node.Host.InvokeAsync(loop => loop.Node.OnResourceEnded(loop.Now, new Operation.Ended("web", running.StartNumber, true, false, "it fell over"), loop), CancellationToken.None);
        await UntilAsync(node, ResourceState.Starting);
        var after = await PageAsync(node);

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
    public async Task A_node_without_quorum_tells_of_its_keeper_only()
    {
        await using var node = await OneNode.StartAsync(Section, nodes: 3);

        var page = await PageAsync(node);

        Assert.Contains("\nmembership_keeper_answering 0\n", page, StringComparison.Ordinal);
        Assert.DoesNotContain("membership_resource_", page, StringComparison.Ordinal);
    }

    [Fact]
    public void An_owner_is_as_old_as_the_last_move_and_unknown_where_nobody_saw_it()
    {
        var metrics = new ResourceMetrics(static () => null);
        TimeSpan? Age(int seconds) => metrics.Read(Start + TimeSpan.FromSeconds(seconds)).SinceOwnerChanged.Select(owner => (TimeSpan?)owner.Since).SingleOrDefault();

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
        var web = new ResourceStatus(new ResourceSpec("web", "process", "{}"), ResourceState.Running, node, node, "", 1, false, false, null, [], [], null, false);
        return FailoverState.Unknown with { IsPrimary = true, Resources = [web] };
    }

    private static async Task<ResourceStatus> UntilAsync(OneNode node, ResourceState state)
    {
        using var limit = new CancellationTokenSource(Limit);
        while (true)
        {
            var revision = node.Resources.States.LastRevision;
            if (node.Resources.States.Current?.State.Resources.SingleOrDefault() is { } web && web.State == state) return web;
            await node.Resources.States.WaitAsync(revision, limit.Token);
        }
    }
}
