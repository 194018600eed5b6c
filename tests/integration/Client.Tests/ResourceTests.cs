using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

public sealed class ResourceTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Client_lists_resources_with_their_nodes_and_explains_a_placement()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();

        var table = await client.Resources.ListAsync().WaitAsync(TestTimeout);
        var explanation = await client.Resources.ExplainAsync("web").WaitAsync(TestTimeout);

        Assert.Equal(("web", ResourceState.Running, 1U), (table.Resources[0].Name, table.Resources[0].State, table.Resources[0].Owner));
        Assert.Equal(["n1", "n2"], table.Nodes.Select(node => node.Name));
        Assert.Equal("web runs on n1, the first node it prefers", explanation.Decision);
    }

    [Fact]
    public async Task Each_resource_method_sends_the_matching_request()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var resources = client.Resources;

        await resources.StartAsync("web").WaitAsync(TestTimeout);
        await resources.StopAsync("web").WaitAsync(TestTimeout);
        await resources.RestartAsync("web").WaitAsync(TestTimeout);
        await resources.HoldAsync("web").WaitAsync(TestTimeout);
        await resources.ReleaseAsync("web").WaitAsync(TestTimeout);
        await resources.ClearAsync("web", 2).WaitAsync(TestTimeout);
        var standby = await resources.SetStandbyAsync(2, true).WaitAsync(TestTimeout);
        var down = await resources.ConfirmDownAsync(1).WaitAsync(TestTimeout);
        var started = await resources.StartWithoutAsync("web", [1, 2]).WaitAsync(TestTimeout);

        Assert.Equal(
            [
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Start },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Stop },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Restart },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Hold },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Release },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Clear, Node = 2 },
                new SetNodeStandbyRequest { Node = 2, Standby = true },
                new ConfirmNodeDownRequest { Node = 1 },
                new StartResourceWithoutRequest { Name = "web", Nodes = { 1, 2 } },
            ],
            daemon.Resources.Requests);
        Assert.Equal((true, true), (standby.Nodes[1].Standby, down.Nodes[0].ConfirmedDown));
        Assert.Equal(7UL, started.Era);
    }

    [Fact]
    public async Task Wait_for_a_move_survives_a_lost_connection_and_ends_when_the_resource_runs_on_the_target()
    {
        var connected = new TaskCompletionSource();
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(options => options with { ConnectionChanged = _ => connected.TrySetResult() });

        var change = await client.Resources.MoveAsync("web", 2).WaitAsync(TestTimeout);
        var arrival = client.Resources.WaitAsync(change);
        await connected.Task.WaitAsync(TestTimeout);
        await daemon.StopAsync();
        daemon.Resources.UpdateTable((_, web) => (web.State, web.Owner) = (ResourceState.Starting, 2));
        await daemon.ListenAsync();
        daemon.Resources.UpdateTable((_, web) => web.State = ResourceState.Running);

        var web = await arrival.WaitAsync(TestTimeout);
        Assert.Equal((ResourceState.Running, 2U), (web.State, web.Owner));
    }

    [Theory]
    [InlineData(ResourceState.Running, 7UL, false)]
    [InlineData(ResourceState.Starting, 9UL, false)]
    [InlineData(ResourceState.Running, 9UL, true)]
    [InlineData(ResourceState.Failed, 7UL, true)]
    public void Wait_for_a_restart_ends_with_the_new_start_or_a_failure(ResourceState state, ulong hold, bool isSettled)
    {
        var restart = new ActOnResourceResponse { HoldsBeforeRestart = { ["web"] = 7 } };
        var web = new ResourceStatus { Name = "web", State = state, Owner = 1, Wanted = 1, Hold = hold };

        Assert.Equal(isSettled, ResourceConvergence.IsSettledAfter(restart, web));
    }

    [Fact]
    public async Task Wait_ends_when_the_resource_is_blocked_and_needs_an_operator()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();

        var change = await client.Resources.MoveAsync("web", 2).WaitAsync(TestTimeout);
        daemon.Resources.UpdateTable(
            (_, web) => (web.State, web.NeedsOperator, web.Reason) = (ResourceState.Blocked, true, "n1 is lost and may still run it"));

        Assert.Equal(ResourceState.Blocked, (await client.Resources.WaitAsync(change).WaitAsync(TestTimeout)).State);
    }

    [Fact]
    public async Task Resource_watch_sends_the_current_table_at_the_start_and_after_a_reconnect()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var tables = client.Resources.WatchAsync().GetAsyncEnumerator();
        Assert.Equal(7UL, (await NextAsync(tables)).Place);

        daemon.Resources.UpdateTable((_, web) => web.State = ResourceState.Stopping);
        Assert.Equal(ResourceState.Stopping, (await NextAsync(tables)).Resources[0].State);

        await daemon.DropConnectionsAsync();
        Assert.Equal(8UL, (await NextAsync(tables)).Place);
        Assert.Equal(2, daemon.Resources.WatchCount);
    }

    [Fact]
    public async Task Unknown_resource_is_NotFound_and_a_daemon_without_the_resource_service_is_Unsupported()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var unknown = await Assert.ThrowsAsync<MembershipException>(() => client.Resources.StopAsync("mail").WaitAsync(TestTimeout));

        daemon.HasResourceService = false;
        await daemon.DropConnectionsAsync();
        var older = await Assert.ThrowsAsync<MembershipException>(() => client.Resources.ListAsync().WaitAsync(TestTimeout));

        Assert.Equal((MembershipReason.NotFound, "Stopping mail: resource mail not found"), (unknown.Reason, unknown.Message));
        Assert.Equal(MembershipReason.Unsupported, older.Reason);
    }

    [Theory]
    [InlineData(ResourceState.Running, 2, 2, true)]
    [InlineData(ResourceState.Running, 1, 2, false)]   // The resource has yet to move.
    [InlineData(ResourceState.Stopped, 0, 0, true)]
    [InlineData(ResourceState.Stopped, 0, 2, false)]   // Stopped on the old node, not yet started on the new one.
    [InlineData(ResourceState.Starting, 2, 2, false)]
    [InlineData(ResourceState.Blocked, 0, 2, false)]   // The block may clear without an operator.
    [InlineData(ResourceState.Failed, 0, 0, true)]
    public void Resource_is_settled_when_no_automatic_transition_is_pending(ResourceState state, uint owner, uint wanted, bool settled)
    {
        var resource = new ResourceStatus { State = state, Owner = owner, Wanted = wanted };

        Assert.Equal(settled, ResourceConvergence.IsSettled(resource));
        Assert.True(ResourceConvergence.IsSettled(new ResourceStatus(resource) { Held = true }));
    }

    [Theory]
    [InlineData(3, 7, true)]
    [InlineData(3, 6, false)]
    [InlineData(4, 1, true)]
    [InlineData(2, 9, false)]
    public void Table_with_a_higher_era_is_newer_regardless_of_its_log_position(ulong era, ulong position, bool includesChange) =>
        Assert.Equal(includesChange, ResourceConvergence.IncludesChange(new ResourceTable { Era = era, Place = position }, 3, 7));

    private static async Task<ResourceTable> NextAsync(IAsyncEnumerator<ResourceTable> tables)
    {
        Assert.True(await tables.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
        return tables.Current;
    }
}
