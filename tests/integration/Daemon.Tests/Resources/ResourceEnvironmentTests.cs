using System.Text.Json.Nodes;
using Membership.Daemon.Keeper;
using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the environment variables that the cluster passes to the programs it starts.</summary>
public sealed class ResourceEnvironmentTests
{
    private static readonly LocalFacts Facts = new("n2", 2, static () => 0, Path.GetFullPath);

    [Theory]
    [InlineData("""{"command":["/bin/web"]}""", """{"MEMBERSHIP_NODE":"n2","MEMBERSHIP_RESOURCE":"web"}""")]
    [InlineData(
        """{"command":["/bin/web"],"environment":{"LANG":"C.UTF-8"}}""",
        """{"LANG":"C.UTF-8","MEMBERSHIP_NODE":"n2","MEMBERSHIP_RESOURCE":"web"}""")]
    [InlineData(
        """{"command":["/bin/web"],"environment":{"MEMBERSHIP_NODE":"mine"}}""",
        """{"MEMBERSHIP_NODE":"mine","MEMBERSHIP_RESOURCE":"web"}""")]
    public void Process_gets_node_and_resource_variables_unless_the_configuration_overrides_them(string settings, string environment)
    {
        var start = Assert.IsType<KeeperCommand.Start>(
            ResourceEnvironment.AddTo(new KeeperCommand.Start("web", 7, "process", settings, 100), Facts, []));

        var parsed = JsonNode.Parse(start.Settings)!.AsObject();   // not null: the settings are still a JSON object
        Assert.Equal(environment, parsed["environment"]!.ToJsonString());   // not null: every case expects an environment
        Assert.Equal("""["/bin/web"]""", parsed["command"]!.ToJsonString());   // not null: every case has a command
        Assert.Equal(("web", 7UL, "process", 100L), (start.Name, start.StartNumber, start.Type, start.StopTimeoutMs));
    }

    [Fact]
    public void Other_keeper_commands_are_left_unchanged()
    {
        KeeperCommand[] commands =
            [new KeeperCommand.Start("ip", 7, "ip", """{"address":"10.0.0.1/24"}""", 100), new KeeperCommand.Stop("web", 7)];

        Assert.All(commands, command => Assert.Equal(command, ResourceEnvironment.AddTo(command, Facts, [])));
    }

    [Theory]
    [InlineData("ocf", """{"agent":"heartbeat:Dummy"}""", """{"index":1,"count":3}""")]
    [InlineData("process", """{"command":["/bin/web"]}""", null)]
    public void Only_an_agent_is_told_which_copy_it_runs(string type, string settings, string? copy)
    {
        Failover.ResourceSpec[] copies =
            [.. Enumerable.Range(1, 3).Select(n => new Failover.ResourceSpec($"a@n{n}", type, "{}") { CopyOf = "a" })];

        var start = Assert.IsType<KeeperCommand.Start>(
            ResourceEnvironment.AddTo(new KeeperCommand.Start("a@n2", 7, type, settings, 0), Facts, copies));

        Assert.Equal(copy, JsonNode.Parse(start.Settings)?["copy"]?.ToJsonString());
    }
}
