using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

public sealed class ResourceTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Resources_are_told_with_their_nodes_and_explained()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();

        var table = await client.Resources.ListAsync().WaitAsync(Patience);
        var why = await client.Resources.ExplainAsync("web").WaitAsync(Patience);

        Assert.Equal(("web", ResourceState.Running, 1U), (table.Resources[0].Name, table.Resources[0].State, table.Resources[0].Owner));
        Assert.Equal(["n1", "n2"], table.Nodes.Select(node => node.Name));
        Assert.Equal("web runs on n1, the first node it prefers", why.Decision);
    }

    [Fact]
    public async Task Each_change_asks_for_what_it_is_called()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var resources = client.Resources;

        await resources.StartAsync("web").WaitAsync(Patience);
        await resources.StopAsync("web").WaitAsync(Patience);
        await resources.HoldAsync("web").WaitAsync(Patience);
        await resources.ReleaseAsync("web").WaitAsync(Patience);
        await resources.ClearAsync("web", 2).WaitAsync(Patience);
        var standby = await resources.SetStandbyAsync(2, true).WaitAsync(Patience);
        var down = await resources.ConfirmDownAsync(1).WaitAsync(Patience);

        Assert.Equal(
            [
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Start },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Stop },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Hold },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Release },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Clear, Node = 2 },
                new SetNodeStandbyRequest { Node = 2, Standby = true },
                new ConfirmNodeDownRequest { Node = 1 },
            ],
            daemon.Resources.Requests);
        Assert.Equal((true, true), (standby.Nodes[1].Standby, down.Nodes[0].ConfirmedDown));
    }

    [Fact]
    public async Task Who_waits_for_a_move_gets_the_resource_when_it_has_arrived_also_through_a_lost_connection()
    {
        var connected = new TaskCompletionSource();
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client(options => options with { ConnectionChanged = _ => connected.TrySetResult() });

        var change = await client.Resources.MoveAsync("web", 2).WaitAsync(Patience);
        var arrival = client.Resources.WaitAsync(change);
        await connected.Task.WaitAsync(Patience);
        await daemon.GoAsync();
        daemon.Resources.Step((_, web) => (web.State, web.Owner) = (ResourceState.Starting, 2));
        await daemon.ListenAsync();
        daemon.Resources.Step((_, web) => web.State = ResourceState.Running);

        var web = await arrival.WaitAsync(Patience);
        Assert.Equal((ResourceState.Running, 2U), (web.State, web.Owner));
    }

    [Fact]
    public async Task A_wait_ends_when_only_an_operator_can_help()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();

        var change = await client.Resources.MoveAsync("web", 2).WaitAsync(Patience);
        daemon.Resources.Step((_, web) => (web.State, web.NeedsOperator, web.Reason) = (ResourceState.Blocked, true, "n1 is lost and may still run it"));

        Assert.Equal(ResourceState.Blocked, (await client.Resources.WaitAsync(change).WaitAsync(Patience)).State);
    }

    [Fact]
    public async Task Watch_begins_with_the_current_table_and_again_after_a_lost_connection()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        await using var tables = client.Resources.WatchAsync().GetAsyncEnumerator();
        Assert.Equal(7UL, (await NextAsync(tables)).Place);

        daemon.Resources.Step((_, web) => web.State = ResourceState.Stopping);
        Assert.Equal(ResourceState.Stopping, (await NextAsync(tables)).Resources[0].State);

        await daemon.RestartAsync();
        Assert.Equal(8UL, (await NextAsync(tables)).Place);
        Assert.Equal(2, daemon.Resources.Watches);
    }

    [Fact]
    public async Task An_unknown_resource_and_a_daemon_without_resources_have_their_reasons()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var unknown = await Assert.ThrowsAsync<MembershipException>(() => client.Resources.StopAsync("mail").WaitAsync(Patience));

        daemon.WithResources = false;
        await daemon.RestartAsync();
        var older = await Assert.ThrowsAsync<MembershipException>(() => client.Resources.ListAsync().WaitAsync(Patience));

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
    public void A_resource_has_settled_when_nothing_more_happens_by_itself(ResourceState state, uint owner, uint wanted, bool settled)
    {
        var resource = new ResourceStatus { State = state, Owner = owner, Wanted = wanted };

        Assert.Equal(settled, ResourceProgress.IsSettled(resource));
        Assert.True(ResourceProgress.IsSettled(new ResourceStatus(resource) { Held = true }));
    }

    [Theory]
    [InlineData(3, 7, true)]
    [InlineData(3, 6, false)]
    [InlineData(4, 1, true)]
    [InlineData(2, 9, false)]
    public void A_higher_era_is_later_whatever_the_place(ulong era, ulong place, bool since) =>
        Assert.Equal(since, ResourceProgress.IncludesChange(new ResourceTable { Era = era, Place = place }, 3, 7));

    private static async Task<ResourceTable> NextAsync(IAsyncEnumerator<ResourceTable> tables)
    {
        Assert.True(await tables.MoveNextAsync().AsTask().WaitAsync(Patience));
        return tables.Current;
    }
}
