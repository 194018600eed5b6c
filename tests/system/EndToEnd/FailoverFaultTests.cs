using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Tests faults on nodes that run resources. Each fault must be reported with a state and a reason, and must not move other resources.
/// </summary>
public class FailoverFaultTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string KeeperProcessName = "membership-keeper";
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    /// <summary>All faults share one cluster, because starting a cluster takes longer than testing a fault.</summary>
    [RootFact]
    [Trait("Depth", "system")]
    public async Task Each_resource_fault_is_reported_with_its_reason_and_moves_no_other_resource()
    {
        // This address belongs to a host outside the cluster.
        var conflictingAddress = VirtualNetwork.Address(VirtualNetwork.FirstExternalHost);
        await StartAsync(NamespaceClusterOptions.Wan with
        {
            ExternalHostCount = 1,
            ExtraConfiguration = $$"""
                resources:
                  - { name: web-ip, type: ip, address: 10.98.0.100/24 }
                  - { name: web, type: process, command: [/bin/sleep, "1000"], with: web-ip }
                  - { name: taken-ip, type: ip, address: {{conflictingAddress}}/24, restarts: 0 }
                  - { name: lost-ip, type: ip, address: 10.98.0.102/24, interface: eth9, restarts: 0 }
                  - { name: broken, type: process, command: [/bin/false], restarts: 1 }

                """,
        });
        var first = (await WaitForStateAsync("web", "running")).GetProperty("owner").GetString()!;   // A running resource has an owner.

        await AssertFailedAsync("taken-ip", "is already in use on the network of");
        await AssertFailedAsync("lost-ip", "network interface eth9 not found");
        await AssertFailedAsync("broken", "exited with code 1");

        // A previous owner in the same cluster must not count as an address conflict.
        var next = first == "n1" ? "n2" : "n1";
        RunMbr("resource", "move", "web-ip", next);
        RunMbr("resource", "move", "web-ip", first);
        await WaitForStateAsync("web", "running");

        var node = first[1] - '0';
        var (keeper, program) = (FindProcessId(node, KeeperProcessName), FindProcessId(node, "sleep"));
        ExternalCommand.Run("ip", "netns", "exec", Cluster.Network.GetNamespaceName(node), "nft", "flush", "ruleset");
        await Eventually.HoldsAsync("the restored nftables guard", WaitTimeout, () => HasNftablesGuard(node));
        ExternalCommand.Run("kill", "-KILL", $"{keeper}");
        await Eventually.HoldsAsync(
            "a restarted keeper", WaitTimeout, () => FindProcessId(node, KeeperProcessName) is not 0 and var later && later != keeper);
        await WaitForStateAsync("web", "running");

        Assert.Equal(program, FindProcessId(node, "sleep"));
        var address = ExplainResource("web-ip");
        Assert.Equal(first, address.GetProperty("owner").GetString());
        Assert.Empty(address.GetProperty("failures").EnumerateArray());
    }

    private string RunMbr(params string[] arguments) =>
        ExternalCommand.Run(ExecutablesUnderTest.CliPath, [.. arguments, "--timeout", "15s", "--socket", Node(3).SocketPath]);

    private JsonElement ExplainResource(string resource)
    {
        using var response = JsonDocument.Parse(RunMbr("why", resource, "--json"));
        return response.RootElement.Clone();
    }

    private async Task<JsonElement> WaitForStateAsync(string resource, string state)
    {
        JsonElement seen = default;
        await Eventually.HoldsAsync(
            $"{resource} {state}", WaitTimeout, () => (seen = ExplainResource(resource)).GetProperty("state").GetString() == state,
            () => seen.ToString());
        return seen;
    }

    private async Task AssertFailedAsync(string resource, string reason) =>
        Assert.Contains(
            reason, (await WaitForStateAsync(resource, "failed")).GetProperty("decision").GetString(), StringComparison.Ordinal);

    private bool HasNftablesGuard(int node) =>
        ExternalCommand.Run("ip", "netns", "exec", Cluster.Network.GetNamespaceName(node), "nft", "list", "ruleset")
            .Contains("expires", StringComparison.Ordinal);
}
