using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>resource hold</c> and <c>resource release</c> on a group, a node and the whole cluster.</summary>
public sealed class HoldCommandTests
{
    private readonly List<string> _changed = [];
    private readonly FakeDaemon _daemon = new() { Status = SampleClusterStatuses.Healthy() };

    private readonly ResourceTable _table = new()
    {
        Resources = { Running("db", 1, "data"), Running("data", 1), Running("ip", 1, "db"), Running("mail", 3) },
        Nodes = { new ResourceNode { Node = 1, Name = "n1" }, new ResourceNode { Node = 3, Name = "n3" } },
        Quorate = true,
    };

    public HoldCommandTests()
    {
        _daemon.Resources = _table;
        _daemon.OnResourceChange = (request, table) =>
        {
            var act = Assert.IsType<ActOnResourceRequest>(request);
            _changed.Add(act.Name);
            table.Resources.Single(each => each.Name == act.Name).Held = act.Action == ResourceAction.Hold;
        };
    }

    [Theory]
    [InlineData("db --group", "ip db data")]
    [InlineData("--group db", "ip db data")]
    [InlineData("--node n3", "mail")]
    [InlineData("--all", "ip db mail data")]
    public async Task Hold_takes_dependents_first(string selection, string held)
    {
        var run = await Run($"resource hold {selection}");

        Assert.Equal((0, held), (run.ExitCode, string.Join(' ', _changed)));
    }

    [Fact]
    public async Task Release_of_a_node_includes_what_was_stopped_by_hand_and_names_the_remaining_holds()
    {
        foreach (var resource in _table.Resources) resource.Held = true;
        (_table.Resources[0].State, _table.Resources[0].Owner) = (ResourceState.Stopped, 0);

        var run = await Run("resource release --node n1 --wait 0");

        Assert.Equal((0, "released data, db, ip; still on hold: mail\n"), (run.ExitCode, run.Output));
        Assert.Equal(["data", "db", "ip"], _changed);
    }

    [Fact]
    public async Task Release_of_a_node_includes_what_a_hold_keeps_there_after_a_reboot()
    {
        var resource = _table.Resources[0];
        (resource.Held, resource.HeldOn, resource.State, resource.Owner, resource.Wanted) = (true, 1, ResourceState.Stopped, 0, 0);

        var run = await Run("resource release --node n1 --wait 0");

        Assert.Equal((0, resource.Name), (run.ExitCode, string.Join(' ', _changed)));
    }

    [Theory]
    [InlineData("node-standby:n2", "mail")]
    [InlineData("commands-unknown:n2", "data mail db ip")]
    public async Task Release_of_all_also_overrides_holds_that_only_an_absent_node_knows(string note, string released)
    {
        _table.Resources[3].Held = true;
        _daemon.Status!.Problems.Add(new Problem { Id = note, Level = ProblemLevel.Note });

        var run = await Run("resource release --all --wait 0");

        Assert.Equal((0, released), (run.ExitCode, string.Join(' ', _changed)));
    }

    [Fact]
    public async Task Release_fails_if_a_member_does_not_come_up()
    {
        foreach (var resource in _table.Resources) resource.Held = true;
        _table.Resources[2].State = ResourceState.Failed;

        Assert.Equal(1, (await Run("resource release data --group")).ExitCode);
    }

    [Theory]
    [InlineData("hold")]
    [InlineData("hold db --all")]
    [InlineData("hold --all false")]
    [InlineData("hold --node")]
    [InlineData("release --node n1 --group")]
    public async Task Missing_or_ambiguous_selection_is_a_usage_error(string arguments)
    {
        Assert.Equal((await Run("resource stop")).ExitCode, (await Run($"resource {arguments}")).ExitCode);
        Assert.Empty(_changed);
    }

    private static ResourceStatus Running(string name, uint node, string leader = "") =>
        new() { Name = name, With = leader, State = ResourceState.Running, Owner = node, Wanted = node };

    private Task<MbrRun> Run(string line) => MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(_daemon), line.Split(' '));
}
