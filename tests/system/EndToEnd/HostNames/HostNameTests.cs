using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.HostNames;

/// <summary>Tests real daemons whose links have host names, with the C library's resolver and a DNS server.</summary>
[Trait("Depth", "system")]
public sealed class HostNameTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(45);

    [RootFact]
    public async Task Cluster_survives_an_outage_and_wrong_answers_and_restarts_without_dns()
    {
        await using var dns = PrepareNetwork();
        UseHostNames();
        SetRecords(dns, 1, 2, 3);
        dns.WriteEtcFile(1, "hosts", "127.0.1.1 n1.test\n");
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(WaitTimeout);
        await WaitForNameProblemsAsync();
        var view = await Cluster.WaitForViewAsync(WaitTimeout);

        dns.IsSilent = true;
        ReloadAll();   // repeats the lookups at once
        await WaitForNameProblemsAsync("name-unresolved:n1.test", "name-unresolved:n2.test", "name-unresolved:n3.test");
        SetRecords(dns, 2, 3, VirtualNetwork.FirstExternalHost);
        dns.IsSilent = false;
        await WaitForNameProblemsAsync("name-mismatch:n1.test", "name-mismatch:n2.test", "name-mismatch:n3.test");

        Assert.Equal(view.Id, (await Cluster.WaitForViewAsync(WaitTimeout)).Id);

        dns.IsSilent = true;
        foreach (var node in Cluster.Nodes) await KillAsync(node);
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(WaitTimeout);
    }

    [RootFact]
    public async Task Daemons_start_before_their_names_exist_and_follow_changed_addresses()
    {
        await using var dns = PrepareNetwork();
        UseHostNames();
        File.Move(Cluster.KeyPath, $"{Cluster.KeyPath}.data");
        File.SetUnixFileMode($"{Cluster.KeyPath}.data", UnixFileMode.UserRead | UnixFileMode.GroupRead);
        File.CreateSymbolicLink(Cluster.KeyPath, $"{Cluster.KeyPath}.data");
        foreach (var node in Cluster.Nodes) node.Start();
        await WaitForNameProblemsAsync("name-unresolved:n1.test", "name-unresolved:n2.test", "name-unresolved:n3.test");
        Assert.Contains("n2.test does not resolve", RunDoctor(), StringComparison.Ordinal);
        SetRecords(dns, 1, 2, 3);
        await Cluster.WaitForViewAsync(WaitTimeout);
        Assert.Contains("link A n1.test:5405 is bound", RunDoctor(), StringComparison.Ordinal);

        // A pod returns with a new address, and its record follows later.
        await KillAsync(Node(3));
        SetAddress(node: 3, host: 13);
        Node(3).Start();
        await Eventually.HoldsAsync(
            "n3 reports its stale record", WaitTimeout, () => Node(3).Daemon.Log.Contains("host does not have", StringComparison.Ordinal));
        SetRecords(dns, 1, 2, 13);
        await Cluster.WaitForViewAsync(WaitTimeout);

        // All addresses change under running daemons, so only new lookups can reunite them.
        foreach (var node in Cluster.Nodes) SetAddress(node.Id, host: 20 + node.Id);
        foreach (var node in Cluster.Nodes) await Cluster.WaitForViewAsync(WaitTimeout, node);
        SetRecords(dns, 21, 22, 23);
        await Cluster.WaitForViewAsync(WaitTimeout);
        await WaitForNameProblemsAsync();
        await Eventually.HoldsAsync(
            "a tripwire from n1 to the new address of n2", WaitTimeout,
            () => RunOnFirstNode("ss", "-Htn", "state", "established", "dst", $"{VirtualNetwork.Address(22)}:5405").Length > 0);
    }

    [RootFact]
    public async Task Running_cluster_changes_from_addresses_to_names()
    {
        await using var dns = PrepareNetwork();
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(WaitTimeout);

        UseHostNames();
        ReloadAll();
        await WaitForNameProblemsAsync("name-unresolved:n1.test", "name-unresolved:n2.test", "name-unresolved:n3.test");
        await Cluster.WaitForViewAsync(WaitTimeout);

        SetRecords(dns, 1, 2, 3);
        foreach (var node in Cluster.Nodes)
        {
            await KillAsync(node);
            node.Start();
            await Cluster.WaitForViewAsync(WaitTimeout);
        }

        await WaitForNameProblemsAsync();
    }

    private static void SetRecords(TestNameServer dns, params int[] hosts)
    {
        foreach (var (index, host) in hosts.Index()) dns.Records[$"n{index + 1}.test"] = VirtualNetwork.Address(host);
    }

    private static async Task KillAsync(ClusterNode node)
    {
        node.Daemon.Kill();
        await node.Daemon.WaitForExitAsync(WaitTimeout);
    }

    private TestNameServer PrepareNetwork()
    {
        Prepare(new NamespaceClusterOptions { ExternalHostCount = 1 });
        return new TestNameServer(Cluster.Network);
    }

    private void UseHostNames() => File.WriteAllText(Cluster.ConfigurationPath, Cluster.Nodes.Aggregate(
        File.ReadAllText(Cluster.ConfigurationPath),
        static (text, node) => text.Replace($"{VirtualNetwork.Address(node.Id)}:", $"{node.Name}.test:", StringComparison.Ordinal)));

    private void SetAddress(int node, int host)
    {
        var space = Cluster.Network.GetNamespaceName(node);
        ExternalCommand.Run("ip", "-n", space, "address", "flush", "dev", "l0");
        ExternalCommand.Run("ip", "-n", space, "address", "add", $"{VirtualNetwork.Address(host)}/24", "dev", "l0");
    }

    private void ReloadAll()
    {
        foreach (var node in Cluster.Nodes) ExternalCommand.Run("sh", "-c", $"kill -HUP {node.Daemon.ProcessId}");
    }

    private string RunDoctor() => RunOnFirstNode(
        "env", $"MBR_DAEMON={ExecutablesUnderTest.DaemonPath}", ExecutablesUnderTest.CliPath, "doctor",
        "--config", Cluster.ConfigurationPath, "--socket", Node(1).SocketPath, "--state-dir", Node(1).StateDirectory);

    private string RunOnFirstNode(params string[] command) =>
        ExternalCommand.Execute("ip", WaitTimeout, ["netns", "exec", Cluster.Network.GetNamespaceName(1), .. command]).Output;

    private async Task WaitForNameProblemsAsync(params string[] expected)
    {
        foreach (var node in Cluster.Nodes)
        {
            string[] ids = [];
            await Eventually.HoldsAsync($"{node.Name} lists [{string.Join(' ', expected)}]", WaitTimeout, async () =>
            {
                if (await node.Api.TryGetStatusAsync() is not { } status) return false;
                ids = [.. status.Problems.Select(static problem => problem.Id).Order(StringComparer.Ordinal)];
                return ids.Where(static id => id.StartsWith("name-", StringComparison.Ordinal)).SequenceEqual(expected);
            }, () => string.Join(' ', ids));
        }
    }
}
