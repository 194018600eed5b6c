using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Moves and restarts a colocation group with <c>mbr</c> in a cluster of real daemons.</summary>
[Trait("Depth", "system")]
public sealed class ResourceCommandTests
{
    private const string Resources = """
        resources:
          - { name: head, type: process, command: [/usr/bin/sleep, infinity], prefer: [n1] }
          - { name: web, type: process, command: [/usr/bin/sleep, infinity], with: head }

        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Move_of_a_follower_moves_its_group_and_restart_starts_it_again_on_the_same_node()
    {
        await using var cluster = new LoopbackCluster(3, Resources);
        await cluster.StartAllAsync();
        await Eventually.HoldsAsync("every keeper answers and the group runs", WaitTimeout, () =>
            RunMbr(cluster, "why", "head", "--json") is var why && why.Contains("\"possible\":true", StringComparison.Ordinal)
            && !why.Contains("\"possible\":false", StringComparison.Ordinal)
            && RunMbr(cluster, "resource", "show", "web", "--json").Contains("\"state\":\"running\"", StringComparison.Ordinal));

        Assert.Equal("web is running on n3, and so is its group: head", RunMbr(cluster, "resource", "move", "web", "n3").Trim());

        var (head, web) = (ReadHold(cluster, "head"), ReadHold(cluster, "web"));
        Assert.Equal("web is running on n3", RunMbr(cluster, "resource", "restart", "web").Trim());
        Assert.Equal((head, true), (ReadHold(cluster, "head"), ReadHold(cluster, "web") > web));

        web = ReadHold(cluster, "web");
        Assert.Equal("head is running on n3, and so is its group: web", RunMbr(cluster, "resource", "restart", "head").Trim());
        Assert.Equal((true, true), (ReadHold(cluster, "head") > head, ReadHold(cluster, "web") > web));

        RunMbr(cluster, "node", "standby", "n2");
        var refused = ExternalCommand.Execute(
            ExecutablesUnderTest.CliPath, "resource", "move", "web", "n2", "--socket", cluster.GetSocketPath(1));
        Assert.Equal(1, refused.Code);
        Assert.Matches("it cannot move to n2: .*n2 is in standby; it is running on n", refused.Error);
    }

    private static ulong ReadHold(LoopbackCluster cluster, string resource)
    {
        using var status = JsonDocument.Parse(RunMbr(cluster, "resource", "show", resource, "--json"));
        return status.RootElement.GetProperty("hold").GetUInt64();
    }

    private static string RunMbr(LoopbackCluster cluster, params string[] arguments) =>
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. arguments, "--socket", cluster.GetSocketPath(1)]);
}
