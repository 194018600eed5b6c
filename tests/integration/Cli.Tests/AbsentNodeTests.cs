using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests that a command fails exactly if another node may still do what it ends.</summary>
public sealed class AbsentNodeTests
{
    [Theory]
    [InlineData("resource stop web", true)]
    [InlineData("resource move web n1", true)]
    [InlineData("resource restart web", true)]
    [InlineData("resource hold web", true)]
    [InlineData("resource hold --all", true)]
    [InlineData("node standby n2", true)]
    [InlineData("resource start web", false)]
    [InlineData("resource clear web", false)]
    [InlineData("resource release web", false)]
    [InlineData("node online n2", false)]
    public async Task Peer_that_may_serve_fails_only_the_commands_that_end_something(string command, bool fails)
    {
        var web = new ResourceStatus { Name = "web", State = ResourceState.Running, Owner = 1, Wanted = 1, UnreachedOn = { 2 } };
        if (command == "resource stop web") (web.State, web.Owner, web.Wanted, web.NeedsOperator) = (ResourceState.Unknown, 0, 0, true);

        var run = await RunAsync(web, isPeerPresent: false, command);

        Assert.Equal(fails ? 1 : 0, run.ExitCode);
        Assert.Equal(fails, run.Error.Contains("MB1338 the command has not reached n2, which may still run web", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("nothing", 0)]
    [InlineData("lost", 1)]
    [InlineData("failed stop", 1)]
    [InlineData("hold", 1)]
    public async Task Standby_fails_for_a_resource_that_stays_although_the_command_has_not_changed_it(string obstacle, int exitCode)
    {
        var web = obstacle switch
        {
            "lost" => new ResourceStatus { State = ResourceState.Blocked, Wanted = 1, NeedsOperator = true, LostOn = { 2 } },
            "failed stop" => new ResourceStatus { State = ResourceState.Stopping, Owner = 2, Wanted = 1, NeedsOperator = true },
            "hold" => new ResourceStatus { State = ResourceState.Running, Owner = 2, Wanted = 2, Held = true },
            _ => new ResourceStatus { State = ResourceState.Running, Owner = 1, Wanted = 1 },
        };
        web.Name = "web";

        Assert.Equal(exitCode, (await RunAsync(web, isPeerPresent: web.Owner == 2, "node standby n2")).ExitCode);
    }

    private static Task<MbrRun> RunAsync(ResourceStatus resource, bool isPeerPresent, string command)
    {
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            Resources = new ResourceTable
            {
                Quorate = true,
                Resources = { resource },
                Nodes =
                {
                    new ResourceNode { Node = 1, Name = "n1", Present = true },
                    new ResourceNode { Node = 2, Name = "n2", Present = isPeerPresent, Unaccounted = !isPeerPresent },
                },
            },
        };
        return MbrRun.RunWithSetupAsync(new MbrSetup(FakeConnector.ForDaemon(daemon)), command.Split(' '));
    }
}
