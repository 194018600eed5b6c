using System.Text.Json.Nodes;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Routers;

/// <summary>Types the migration of docs/recipes/vrrp.md on two nodes that run Debian's keepalived.</summary>
[Trait("Depth", "system")]
public sealed class VrrpDocumentTests(ITestOutputHelper output)
{
    private const string Address = "10.0.0.100";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [LabFact]
    public async Task Manual_takes_over_from_keepalived_on_a_node_and_removes_vrrp_without_a_restart()
    {
        using var hosts = new ManualHosts(["n1", "n2", "router"], output.WriteLine);
        var blocks = ManualHosts.ReadCodeBlocks("recipes/vrrp.md");
        var (takeOver, handBack, finish) = (blocks[0], blocks[1].Text.Split('\n'), blocks[2]);
        await StartKeepalivedAsync(hosts, "n1", priority: 150);
        await StartKeepalivedAsync(hosts, "n2", priority: 100);
        await hosts.CreateClusterAsync("n1", "n2");
        await WaitForOwnerAsync(hosts, "n1", other: "n2");

        await hosts.RunBlockAsync(takeOver);
        await WaitForOwnerAsync(hosts, "n2", other: "n1");
        await hosts.RunAsync("n2", handBack[0]);
        await WaitForOwnerAsync(hosts, "n1", other: "n2");
        await hosts.RunAsync("n2", handBack[1]);
        await WaitForOwnerAsync(hosts, "n2", other: "n1");
        var before = await ReadHoldAsync(hosts);
        await hosts.RunBlockAsync(finish);

        // A new router becomes the master only if the advertisements have ended.
        await StartKeepalivedAsync(hosts, "router", priority: 150);
        await WaitForOwnerAsync(hosts, "router", other: "n1");
        Assert.Equal(before, await ReadHoldAsync(hosts));
    }

    private static Task<string> StartKeepalivedAsync(ManualHosts hosts, string host, int priority)
    {
        hosts.Lab.WriteFile(host, "/etc/keepalived/keepalived.conf", $$"""
            vrrp_instance gw {
                interface eth0
                virtual_router_id 51
                priority {{priority}}
                virtual_ipaddress {
                    {{Address}}/24
                }
            }

            """);
        return hosts.RunAsync(host, "systemctl enable --now keepalived");
    }

    private static Task WaitForOwnerAsync(ManualHosts hosts, string owner, string other) => Eventually.HoldsAsync(
        $"{Address} on {owner} and not on {other}", WaitTimeout,
        () => hosts.Lab.HasAddress(owner, Address) && !hosts.Lab.HasAddress(other, Address));

    /// <summary>Returns the number of the running resource's assignment, which changes at each start.</summary>
    private static async Task<ulong> ReadHoldAsync(ManualHosts hosts)
    {
        var shown = await hosts.RunAsync("n2", "mbr resource show gw | grep running >&2; mbr resource show gw --json", isRepeated: true);
        return JsonNode.Parse(shown)!["hold"]!.GetValue<ulong>();   // Not null in the output of a command that has succeeded.
    }
}
