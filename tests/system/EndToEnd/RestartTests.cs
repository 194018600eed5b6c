using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests restarting a daemon while resources are running on its node.</summary>
public sealed class RestartTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    private readonly string _starts = Path.GetTempFileName();

    [RootFact]
    public async Task The_next_daemon_goes_on_with_the_same_process_and_nobody_else_starts_it()
    {
        await StartAsync(new ClusterPlan { MoreConfiguration = $"resources:\n  - {{ name: db, type: process, command: [/bin/sh, -c, \"echo $$ >>{_starts}; exec sleep 1000\"], prefer: n1 }}\n" });
        await Eventually.HoldsAsync("db is running on n1", Limit, () => Show(2).Contains("running on n1", StringComparison.Ordinal), () => Show(2));

        Node(1).Daemon.Terminate();
        await Eventually.HoldsAsync("the daemon on n1 exits", Limit, () => !Node(1).Daemon.IsRunning);   // Poll, because its keeper keeps running and holds the output pipe open.
        await Eventually.HoldsAsync("the other nodes wait for the restart", Limit, () => Show(2).Contains("whose daemon is being started anew", StringComparison.Ordinal), () => Show(2));
        Node(1).Start();
        await Cluster.OneViewAsync(Limit);
        await Eventually.HoldsAsync("n1 has adopted db", Limit, () => Show(2).Contains("running on n1", StringComparison.Ordinal), () => Show(2));

        var process = Assert.Single(await File.ReadAllLinesAsync(_starts));
        Assert.True(Directory.Exists($"/proc/{process}"));
    }

    protected override void BeforeCluster() => File.Delete(_starts);

    private string Show(int node) => Command.Run(DaemonProgram.Cli, "why", "db", "--socket", Node(node).SocketPath);
}
