using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.History;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Daemon.Timeline;
using Membership.Dlm;
using Membership.Links;
using Membership.Node;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests what the event history records when a daemon stops and starts again.</summary>
public sealed class HistoryRecorderTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-history-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task History_records_who_stopped_the_daemon_but_not_the_side_effects_of_stopping()
    {
        var module = Open();
        await RunAsync(module, () =>
        {
            module.BeginShutdown();
            module.RecordRingEvent(new RingEvent.FromNode(
                new NodeLogEvent.LocksFreed(new LocksFreedByDaemonFailure(new NodeId(2), 1, ["disk"]), default), default));
            module.RecordCommand(new AuditedCall("root", "uid:0 pid:7", "membership.v1.AdminService/Leave", new V1.LeaveRequest(), null));
        });

        var history = Read();

        Assert.Equal(["start", "operator", "stop"], history.Select(static each => each.Kind));
        Assert.Equal(("root ran `mbr node stop` on n1", "caller uid:0 pid:7"), (history[1].Text, history[1].Reason));
    }

    [Fact]
    public async Task Unclean_shutdown_is_recorded_only_if_the_previous_daemon_was_not_stopped()
    {
        var module = Open();
        await RunAsync(module, module.BeginShutdown);
        await RunAsync(Open(), static () => { });
        await RunAsync(Open(), static () => { });

        var starts = Read()
            .Where(static each => each.Kind == "start")
            .Select(static each => each.Reason.EndsWith("did not shut down cleanly", StringComparison.Ordinal));

        Assert.Equal([false, false, true], starts);
    }

    [Fact]
    public async Task Reports_that_overflow_the_queue_are_recorded_as_a_gap()
    {
        var module = Open();
        for (var count = 0; count < TimelineHost.PendingReportsMax + 2; count++) module.RecordResources(Failover.FailoverState.Unknown);

        await RunAsync(module, static () => { });

        Assert.Equal(("gap", "its history queue was full, and dropped 2 reports"), (Read()[^1].Kind, Read()[^1].Reason));
    }

    private static async Task RunAsync(HistoryRecorder module, Action work)
    {
        using var cancellation = new CancellationTokenSource();
        var running = module.RunAsync(cancellation.Token);
        work();
        await cancellation.CancelAsync();
        await running;
    }

    private IReadOnlyList<HistoryEntry> Read() => [.. new HistoryFile(_directory.FullName, static () => { }).ReadBackwards().Reverse()];

    private HistoryRecorder Open()
    {
        // Not null: the file is valid.
        var configuration = ConfigurationReader.Read(
            "/m.yaml", "cluster: lab\nkey_file: k\nnodes:\n  - { name: n1, id: 1, links: [\"10.0.0.1:5405\"] }\n"u8.ToArray(),
            "n1").Configuration!;
        return new HistoryRecorder(
            new NodeId(1), new CurrentConfiguration(configuration), new HistoryFile(_directory.FullName, static () => { }),
            TimeProvider.System);
    }
}
