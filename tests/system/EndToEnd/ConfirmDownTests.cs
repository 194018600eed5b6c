using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests that <c>mbr node confirm-down</c> is refused while the lost daemon exists, and for no other reason.</summary>
[Trait("Depth", "system")]
public sealed class ConfirmDownTests(ITestOutputHelper output) : QuorumTest(output)
{
    private const string Database = """
        resources:
          - { name: db, type: process, command: [/bin/sleep, "1000"], exclusive: true, prefer: [n1] }

        """;

    [RootFact]
    public async Task Frozen_daemon_is_refused_on_every_member_until_it_is_killed()
    {
        // With five nodes, two members are no ring neighbours of n1.
        await StartWithDatabaseAsync(5);
        Node(1).Daemon.Pause();
        await WaitUntilLostAsync();

        foreach (var member in Enumerable.Range(2, 4)) AssertRefused(member);

        Node(1).Daemon.Kill();
        await Eventually.HoldsAsync("the daemon has ended", SettleTimeout, () => !Node(1).IsRunning);
        AssertAccepted();
    }

    [RootFact]
    public async Task Silent_host_is_accepted_although_its_connections_look_open()
    {
        await StartWithDatabaseAsync(3);
        Node(1).Daemon.Pause();
        await WaitUntilLostAsync();
        AssertRefused(2);

        Cluster.Network.Partition([1], [2, 3]);

        AssertAccepted();
    }

    [RootFact]
    public async Task New_daemon_that_cannot_join_is_not_the_one_that_was_lost()
    {
        await StartWithDatabaseAsync(3);
        Node(1).Daemon.Kill();
        await WaitUntilLostAsync();
        foreach (var member in (int[])[2, 3])
        {
            ExternalCommand.Run(
                "ip", "netns", "exec", Cluster.Network.GetNamespaceName(member), "nft",
                "add table ip faults; add chain ip faults incoming { type filter hook input priority 0; }; "
                + $"add rule ip faults incoming ip saddr {VirtualNetwork.Address(1)} meta l4proto udp drop");
        }

        Node(1).Start();
        await Eventually.HoldsAsync("the new daemon answers", SettleTimeout, async () => await Node(1).Api.TryGetStatusAsync() is not null);

        AssertAccepted();
    }

    private async Task StartWithDatabaseAsync(int nodes)
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = nodes, ExtraConfiguration = Database });
        await WaitForDatabaseAsync("running on n1");
    }

    private Task WaitUntilLostAsync() => WaitForDatabaseAsync("blocked");

    private Task WaitForDatabaseAsync(string state) => Eventually.HoldsAsync(
        $"db {state}", SettleTimeout * 3, () => Run(2, "resource", "show", "db").Text.Contains(state, StringComparison.Ordinal),
        () => Run(2, "resource", "show", "db").Text);

    private void AssertRefused(int member)
    {
        var (code, text) = Run(member, "node", "confirm-down", "n1");
        Assert.True(code != 0 && text.Contains("its daemon still exists", StringComparison.Ordinal), text);
    }

    private void AssertAccepted()
    {
        var (code, text) = Run(2, "node", "confirm-down", "n1", "--wait", "0");
        Assert.True(code == 0 && text.Contains("n1 is confirmed down", StringComparison.Ordinal), text);
    }

    private (int Code, string Text) Run(int node, params string[] arguments)
    {
        var result = ExternalCommand.Execute(ExecutablesUnderTest.CliPath, [.. arguments, "--socket", Node(node).SocketPath]);
        Output.WriteLine($"n{node}# mbr {string.Join(' ', arguments)}: exit {result.Code}: {result.Output}{result.Error}");
        return (result.Code, result.Output + result.Error);
    }
}
