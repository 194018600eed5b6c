using System.Globalization;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.SharedState;

/// <summary>Counts the snapshots of a state of 200 MiB.</summary>
[Trait("Depth", "system")]
public sealed class LargeStateTests(ITestOutputHelper output) : ApplicationTest(output)
{
    private const int BlocksIn200MiB = 200 * 1024 / 32;

    private int _blocks;

    [RootFact(Timeout = 600_000)]
    public async Task Daemon_restart_needs_no_snapshot_and_four_newcomers_need_at_most_four()
    {
        var program = ApplicationProcess.FindProgram("StateApplication");
        await StartClusterAsync();
        await JoinAsync([1, 2, 3]);
        await AppendAsync(Applications[0], BlocksIn200MiB);

        Assert.Equal(0, await CountSnapshotsAsync("a restart of daemon 1", () => RestartDaemonAsync(Node(1), blocksMeanwhile: 0)));
        Assert.Equal(0, await CountSnapshotsAsync("a restart of daemon 2 with writes", () => RestartDaemonAsync(Node(2), 10)));
        Assert.InRange(await CountSnapshotsAsync("four newcomers", () => JoinAsync([1, 2, 3, RemoteHost])), 1, 4);

        Task JoinAsync(int[] hosts) => StartApplicationsAsync(hosts, program, "--state", "blocks");
    }

    private async Task RestartDaemonAsync(ClusterNode node, int blocksMeanwhile)
    {
        node.Daemon.Terminate();
        await node.Daemon.WaitForExitAsync(Deadline);
        await AppendAsync(Applications[2], blocksMeanwhile);
        node.Start();
        await Cluster.WaitForViewAsync(Deadline);
    }

    private async Task AppendAsync(ApplicationProcess application, int blocks)
    {
        await application.PostAsync($"append/{blocks}");
        _blocks += blocks;
    }

    /// <summary>Returns the calls of <c>Save</c> from the start of a change until all copies are complete and equal.</summary>
    private async Task<int> CountSnapshotsAsync(string description, Func<Task> change)
    {
        var before = await CountSavesAsync();
        await change();
        await WaitUntilAllAreReadyAsync();
        var digests = await Task.WhenAll(Applications.Select(static application => application.PostAsync("digest")));
        Assert.StartsWith($"{_blocks} ", Assert.Single(digests.Distinct()), StringComparison.Ordinal);
        var snapshots = await CountSavesAsync() - before;
        Report($"{description}: {snapshots} snapshots");
        return snapshots;
    }

    private async Task<int> CountSavesAsync() =>
        (await Task.WhenAll(Applications.Select(static application => application.PostAsync("saves"))))
        .Sum(static saves => int.Parse(saves, CultureInfo.InvariantCulture));
}
