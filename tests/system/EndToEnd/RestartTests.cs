using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests restarting a daemon while resources are running on its node.</summary>
public sealed class RestartTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly string _startLogPath = Path.GetTempFileName();

    [RootFact]
    public async Task Restarted_daemon_adopts_the_running_process_and_no_other_node_starts_it()
    {
        await StartAsync(NamespaceClusterOptions.Wan with
        {
            ExtraConfiguration = $"resources:\n  - {{ name: db, type: process, command: [/bin/sh, -c, \"echo $$ >>{_startLogPath}; "
                + $"exec sleep 1000\"], prefer: n1 }}\n"
        });
        await Eventually.HoldsAsync(
            "db is running on n1", WaitTimeout, () => ExplainDb(2).Contains("running on n1", StringComparison.Ordinal), () => ExplainDb(2));

        Node(1).Daemon.Terminate();
        // Poll, because its keeper keeps running and holds the output pipe open.
        await Eventually.HoldsAsync("the daemon on n1 exits", WaitTimeout, () => !Node(1).Daemon.IsRunning);
        await Eventually.HoldsAsync(
            "the other nodes wait for the restart", WaitTimeout,
            () => ExplainDb(2).Contains("while the daemon restarts", StringComparison.Ordinal), () => ExplainDb(2));
        Node(1).Start();
        await Cluster.WaitForViewAsync(WaitTimeout);
        await Eventually.HoldsAsync(
            "n1 has adopted db", WaitTimeout, () => ExplainDb(2).Contains("running on n1", StringComparison.Ordinal), () => ExplainDb(2));

        var process = Assert.Single(await File.ReadAllLinesAsync(_startLogPath));
        Assert.True(Directory.Exists($"/proc/{process}"));
    }

    protected override void BeforeClusterDisposal() => File.Delete(_startLogPath);

    private string ExplainDb(int node) => ExternalCommand.Run(ExecutablesUnderTest.CliPath, "why", "db", "--socket", Node(node).SocketPath);
}
