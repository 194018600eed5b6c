using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>A daemon that is started anew while resources run on its machine.</summary>
public sealed class RestartTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    private readonly string _starts = Path.GetTempFileName();

    [RootFact]
    public async Task The_next_daemon_goes_on_with_the_same_process_and_nobody_else_starts_it()
    {
        await StartAsync(new ClusterPlan { MoreConfiguration = $"resources:\n  - {{ name: db, type: process, command: [/bin/sh, -c, \"echo $$ >>{_starts}; exec sleep 1000\"], prefer: n1 }}\n" });
        await Eventually.HoldsAsync("db run", Limit, () => Show(2).Contains("running on n1", StringComparison.Ordinal), () => Show(2));

        Node(1).Daemon.Terminate();
        await Eventually.HoldsAsync("it end", Limit, () => !Node(1).Daemon.IsRunning);   // its keeper lives, and has its output
        await Eventually.HoldsAsync("the others wait for it", Limit, () => Show(2).Contains("whose daemon is being started anew", StringComparison.Ordinal), () => Show(2));
        Node(1).Start();
        await Cluster.OneViewAsync(Limit);
        await Eventually.HoldsAsync("db be with n1 again", Limit, () => Show(2).Contains("running on n1", StringComparison.Ordinal), () => Show(2));

        var process = Assert.Single(await File.ReadAllLinesAsync(_starts));
        Assert.True(Directory.Exists($"/proc/{process}"));
    }

    protected override void BeforeCluster() => File.Delete(_starts);

    private string Show(int node) => Command.Run(DaemonProgram.Cli, "why", "db", "--socket", Node(node).SocketPath);
}
