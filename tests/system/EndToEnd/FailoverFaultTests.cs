using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests faults on nodes that run resources. Each fault must be reported with a state and a reason, and must not move other resources.</summary>
public class FailoverFaultTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string Keeper = "membership-keeper";
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    /// <summary>All faults share one cluster, because starting a cluster takes longer than testing a fault.</summary>
    [RootFact]
    public async Task Each_fault_is_told_in_a_sentence_and_moves_no_other_resource()
    {
        var taken = VirtualNetwork.Address(VirtualNetwork.StrangerFirst);   // This address belongs to a host outside the cluster.
        await StartAsync(new ClusterPlan
        {
            Strangers = 1,
            MoreConfiguration = $$"""
                resources:
                  - { name: web-ip, type: ip, address: 10.98.0.100/24 }
                  - { name: web, type: process, command: [/bin/sleep, "1000"], with: web-ip }
                  - { name: taken-ip, type: ip, address: {{taken}}/24, restarts: 0 }
                  - { name: lost-ip, type: ip, address: 10.98.0.102/24, interface: eth9, restarts: 0 }
                  - { name: broken, type: process, command: [/bin/false], restarts: 1 }

                """,
        });
        var first = (await IsAsync("web", "running")).GetProperty("owner").GetString()!;   // A running resource has an owner.

        await HasFailedAsync("taken-ip", "is already in use on the network of");
        await HasFailedAsync("lost-ip", "network interface eth9 not found");
        await HasFailedAsync("broken", "exited with code 1");

        // A previous owner in the same cluster must not count as an address conflict.
        var next = first == "n1" ? "n2" : "n1";
        Mbr("resource", "move", "web-ip", next);
        Mbr("resource", "move", "web-ip", first);
        await IsAsync("web", "running");

        var node = first[1] - '0';
        var (keeper, program) = (Find(node, Keeper), Find(node, "sleep"));
        Command.Run("ip", "netns", "exec", Cluster.Network.Namespace(node), "nft", "flush", "ruleset");
        await Eventually.HoldsAsync("the restored nftables guard", Limit, () => IsGuarded(node));
        Command.Run("kill", "-KILL", $"{keeper}");
        await Eventually.HoldsAsync("a restarted keeper", Limit, () => Find(node, Keeper) is not 0 and var later && later != keeper);
        await IsAsync("web", "running");

        Assert.Equal(program, Find(node, "sleep"));
        var address = Why("web-ip");
        Assert.Equal(first, address.GetProperty("owner").GetString());
        Assert.Empty(address.GetProperty("failures").EnumerateArray());
    }

    private string Mbr(params string[] arguments) => Command.Run(DaemonProgram.Cli, [.. arguments, "--timeout", "15s", "--socket", Node(3).SocketPath]);

    private JsonElement Why(string resource)
    {
        using var answer = JsonDocument.Parse(Mbr("why", resource, "--json"));
        return answer.RootElement.Clone();
    }

    private async Task<JsonElement> IsAsync(string resource, string state)
    {
        JsonElement seen = default;
        await Eventually.HoldsAsync($"{resource} {state}", Limit, () => (seen = Why(resource)).GetProperty("state").GetString() == state, () => seen.ToString());
        return seen;
    }

    private async Task HasFailedAsync(string resource, string reason) =>
        Assert.Contains(reason, (await IsAsync(resource, "failed")).GetProperty("decision").GetString(), StringComparison.Ordinal);

    private bool IsGuarded(int node) => Command.Run("ip", "netns", "exec", Cluster.Network.Namespace(node), "nft", "list", "ruleset").Contains("expires", StringComparison.Ordinal);

    /// <summary>Returns the id of the only process with this executable name on a node, or 0 if there is none.</summary>
    private int Find(int node, string program) => Command.Run("ip", "netns", "pids", Cluster.Network.Namespace(node)).Split('\n', StringSplitOptions.RemoveEmptyEntries)
        .Select(int.Parse).SingleOrDefault(id => new FileInfo($"/proc/{id}/exe").LinkTarget?.EndsWith($"/{program}", StringComparison.Ordinal) == true);
}
