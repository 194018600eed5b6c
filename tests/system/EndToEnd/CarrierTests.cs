using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests what a lost carrier does to the exclusive service behind a virtual IP.</summary>
[Trait("Depth", "system")]
public sealed class CarrierTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string VirtualIp = "10.98.0.100";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan SwitchRestartTime = TimeSpan.FromSeconds(3);

    [RootFact]
    public Task Service_survives_a_restart_of_the_only_switch() => RestartSwitchAsync(linkCount: 1);

    [RootFact]
    public Task Service_survives_a_restart_of_one_of_two_switches() => RestartSwitchAsync(linkCount: 2);

    [RootFact]
    public async Task Service_moves_if_its_cable_stays_unplugged()
    {
        await StartServiceAsync(linkCount: 2);

        Cluster.Network.SetLinkPlugged(1, link: 0, plugged: false);

        await Eventually.HoldsAsync("the service on n2", WaitTimeout, () => FindProcessId(2, "sleep") != 0);
        Assert.False(Cluster.Network.HasAddress(1, VirtualIp));
    }

    private async Task RestartSwitchAsync(int linkCount)
    {
        await StartServiceAsync(linkCount);
        var service = FindProcessId(1, "sleep");

        foreach (var node in Cluster.Nodes) Cluster.Network.SetLinkPlugged(node.Id, link: 0, plugged: false);
        await Task.Delay(SwitchRestartTime);
        Assert.True(Cluster.Network.HasAddress(1, VirtualIp));
        foreach (var node in Cluster.Nodes) Cluster.Network.SetLinkPlugged(node.Id, link: 0, plugged: true);

        await Eventually.HoldsAsync("an answer from the address", WaitTimeout, DoesAddressAnswer);
        Assert.Equal(service, FindProcessId(1, "sleep"));
    }

    private async Task StartServiceAsync(int linkCount)
    {
        await StartAsync(new NamespaceClusterOptions
        {
            LinkCount = linkCount,
            ExtraConfiguration = $$"""
                resources:
                  - { name: db-ip, type: ip, address: {{VirtualIp}}/24, prefer: [n1, n2], failback: always }
                  - { name: db, type: process, command: [/bin/sleep, "1000"], exclusive: true, with: db-ip }

                """,
        });

        // The service may outlast the lease only once the keeper has stored its policy.
        var state = Path.Combine(Node(1).StateDirectory, "keeper", "held.json");
        await Eventually.HoldsAsync("the guarded service on n1", WaitTimeout, () =>
            FindProcessId(1, "sleep") != 0 && File.ReadAllText(state).Contains("\"guarded\":true", StringComparison.Ordinal));
    }

    private bool DoesAddressAnswer() => ExternalCommand.Execute(
        "ip", "netns", "exec", Cluster.Network.GetNamespaceName(2), "env", "LC_ALL=C", "timeout", "1", "bash", "-c",
        $": </dev/tcp/{VirtualIp}/9").Error.Contains("refused", StringComparison.Ordinal);
}
