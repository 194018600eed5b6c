using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>resource move</c> and <c>resource restart</c> on a group, in which web runs with web-ip.</summary>
public sealed class ResourceGroupCommandTests
{
    private const int Address = 0, Web = 1;

    private readonly FakeDaemon _daemon = new()
    {
        Status = SampleClusterStatuses.Healthy(),
        Resources = new ResourceTable
        {
            Resources =
            {
                new ResourceStatus { Name = "web-ip", State = ResourceState.Running, Owner = 1, Wanted = 1, Hold = 7 },
                new ResourceStatus { Name = "web", With = "web-ip", State = ResourceState.Running, Owner = 1, Wanted = 1, Hold = 8 },
            },
            Nodes = { new ResourceNode { Node = 1, Name = "n1" }, new ResourceNode { Node = 3, Name = "n3" } },
            Quorate = true,
        },
    };

    private Task<MbrRun> Run(string line) => MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(_daemon), line.Split(' '));

    /// <summary>Queues the next state of one resource for the watch.</summary>
    private void Publish(ResourceTable changed, int resource, ResourceState state, uint owner, ulong hold)
    {
        var table = (_daemon.ResourceUpdates.LastOrDefault() ?? changed).Clone();
        table.Place++;
        var status = table.Resources[resource];
        (status.State, status.Owner, status.Hold, status.NeedsOperator) = (state, owner, hold, state is ResourceState.Failed);
        _daemon.ResourceUpdates.Add(table);
    }

    private void RestartGroupEndingIn(ResourceState finalStateOfWeb)
    {
        _daemon.CreateChangeDetails = static table =>
            new ActOnResourceResponse { Companions = { table.Resources[Web] }, HoldsBeforeRestart = { ["web-ip"] = 7, ["web"] = 8 } };
        _daemon.OnResourceChange = (_, table) =>
        {
            // Both still run as before when the daemon responds.
            Publish(table, Web, ResourceState.Stopping, 1, 8);
            Publish(table, Address, ResourceState.Running, 1, 9);
            Publish(table, Web, finalStateOfWeb, 1, 10);
        };
    }

    [Fact]
    public async Task Move_waits_for_the_whole_group_and_names_it()
    {
        _daemon.CreateChangeDetails = static table => new ActOnResourceResponse { Companions = { table.Resources[Web] } };
        _daemon.OnResourceChange = (_, table) =>
        {
            (table.Resources[Address].Wanted, table.Resources[Web].Wanted) = (3, 3);
            Publish(table, Address, ResourceState.Running, 3, 9);
            Publish(table, Web, ResourceState.Running, 3, 10);
        };

        var run = await Run("resource move web-ip n3");

        Assert.Equal((0, "web-ip is running on n3, and so is its group: web\n"), (run.ExitCode, run.Output));
    }

    [Fact]
    public async Task Refused_move_of_a_follower_names_the_obstacle_on_that_node()
    {
        _daemon.ExplainResourceResult = new ExplainResourceResponse
        {
            Resource = new ResourceStatus(_daemon.Resources.Resources[Address]) { MovedTo = 3 },
            Nodes = { new NodeChoice { Node = 3, Name = "n3", Reason = "web is not ready on n3: its systemd unit is not installed" } },
        };

        var run = await Run("resource move web n3");

        Assert.Equal(1, run.ExitCode);
        Assert.StartsWith(
            "MB1310 web did not reach its target state: it cannot move to n3: web is not ready on n3: its systemd unit is not installed; "
            + "it is running on n1, and moves as soon as n3 can run it\n",
            run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Refused_move_of_a_follower_names_a_head_that_is_on_hold()
    {
        (_daemon.Resources.Resources[Address].Held, _daemon.Resources.Resources[Address].Reason) = (true, "it is on hold");
        _daemon.ExplainResourceResult = new ExplainResourceResponse { Nodes = { new NodeChoice { Node = 3, Possible = true } } };

        var run = await Run("resource move web n3");

        Assert.Contains(": it runs with web-ip, and web-ip is running on n1 (held): it is on hold\n", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Restart_waits_for_the_new_start_of_the_resource_and_its_followers()
    {
        RestartGroupEndingIn(ResourceState.Running);

        var run = await Run("resource restart web-ip --json");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal(9, run.Json.GetProperty("hold").GetInt32());
        Assert.Equal(10, Assert.Single(run.Json.GetProperty("companions").EnumerateArray()).GetProperty("hold").GetInt32());
        Assert.Equal(new ActOnResourceRequest { Name = "web-ip", Action = ResourceAction.Restart }, _daemon.RecordedRequests.Single());
    }

    [Fact]
    public async Task Restart_fails_if_a_follower_does_not_start_again()
    {
        RestartGroupEndingIn(ResourceState.Failed);

        var run = await Run("resource restart web-ip");

        Assert.Equal(1, run.ExitCode);
        Assert.StartsWith("MB1310 web did not reach its target state: web is failed", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Restart_that_a_hold_interrupts_is_not_reported_as_done()
    {
        _daemon.CreateChangeDetails = static _ => new ActOnResourceResponse { HoldsBeforeRestart = { ["web"] = 8 } };
        _daemon.OnResourceChange = static (_, table) => table.Resources[Web].Held = true;

        var run = await Run("resource restart web");

        Assert.StartsWith("MB1310 web did not reach its target state: web is running on n1 (held)", run.Error, StringComparison.Ordinal);
    }
}
