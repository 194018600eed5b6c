using System.Text.Json.Nodes;
using Membership.Daemon.Resources;
using Membership.KeeperContract;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests the environment variables that the cluster passes to the programs it starts.</summary>
public sealed class ProgramVariableTests
{
    [Theory]
    [InlineData("""{"command":["/bin/web"]}""", """{"MEMBERSHIP_NODE":"n2","MEMBERSHIP_RESOURCE":"web"}""")]
    [InlineData("""{"command":["/bin/web"],"environment":{"LANG":"C.UTF-8"}}""", """{"LANG":"C.UTF-8","MEMBERSHIP_NODE":"n2","MEMBERSHIP_RESOURCE":"web"}""")]
    [InlineData("""{"command":["/bin/web"],"environment":{"MEMBERSHIP_NODE":"mine"}}""", """{"MEMBERSHIP_NODE":"mine","MEMBERSHIP_RESOURCE":"web"}""")]
    public void A_program_learns_its_node_and_resource_and_the_configuration_has_the_last_word(string settings, string environment)
    {
        var start = Assert.IsType<KeeperCommand.Start>(ResourceEnvironment.AddTo(new KeeperCommand.Start("web", 7, "process", settings, 100), "n2"));

        var told = JsonNode.Parse(start.Settings)!.AsObject();   // not null: the settings are still a JSON object
        Assert.Equal(environment, told["environment"]!.ToJsonString());   // not null: every case expects an environment
        Assert.Equal("""["/bin/web"]""", told["command"]!.ToJsonString());   // not null: every case has a command
        Assert.Equal(("web", 7UL, "process", 100L), (start.Name, start.Hold, start.Type, start.StopTimeoutMs));
    }

    [Fact]
    public void Other_orders_stay_as_they_are()
    {
        KeeperCommand[] orders = [new KeeperCommand.Start("ip", 7, "ip", """{"address":"10.0.0.1/24"}""", 100), new KeeperCommand.Stop("web", 7)];

        Assert.All(orders, order => Assert.Same(order, ResourceEnvironment.AddTo(order, "n2")));
    }
}
