using Grpc.Core;
using Membership.Corosync.Hosting;
using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>Follows the daemon's quorum state and settings. Its loops throw <see cref="RpcException"/> if the daemon is lost.</summary>
internal sealed class ClusterMonitor(DaemonServices daemon, GetSettingsResponse settings, EventLoop loop, TimeProvider time)
{
    private static readonly TimeSpan SettingsInterval = TimeSpan.FromSeconds(1);

    /// <summary>A silent daemon counts as lost this long after the other nodes must have excluded it.</summary>
    private static readonly TimeSpan SilenceMargin = TimeSpan.FromSeconds(10);

    private readonly ViewGate _gate = new();
    private TaskCompletionSource _nextReport = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Raised with the previous state when <see cref="View"/> has changed.</summary>
    public event Action<ReportedView>? ViewChanged;

    public event Action? SettingsChanged;

    public DaemonServices Daemon => daemon;

    public GetSettingsResponse Settings { get; private set; } = settings;

    public ReportedView View => _gate.Reported;

    public async Task WatchQuorumAsync()
    {
        using var call = daemon.Quorum.WatchQuorum(new WatchQuorumRequest());
        while (await call.ResponseStream.MoveNext(CancellationToken.None))
        {
            if (call.ResponseStream.Current.Quorum is { } record && _gate.Observe(record) is { } delay)
                loop.Supervise(ReportAsync(record, delay));
        }
    }

    /// <summary>Picks up reloads, and detects a frozen daemon.</summary>
    public async Task WatchSettingsAsync()
    {
        while (true)
        {
            await Task.Delay(SettingsInterval, time);
            await RefreshAsync();
        }
    }

    /// <summary>Reads the settings again, which also proves that the daemon's cluster protocol is running.</summary>
    public async Task RefreshAsync()
    {
        var limit = TimeSpan.FromMilliseconds(Settings.TokenMs + Settings.ConsensusMs) + SilenceMargin;
        using var call = daemon.Nodes.GetSettingsAsync(new GetSettingsRequest());
        try
        {
            var current = await call.ResponseAsync.WaitAsync(limit, time);
            if (current.Equals(Settings)) return;
            Settings = current;
            SettingsChanged?.Invoke();
        }
        catch (TimeoutException)
        {
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, $"the daemon did not respond for {limit.TotalSeconds:0} s"));
        }
    }

    /// <summary>Waits until <see cref="View"/> reflects everything that the daemon has decided so far.</summary>
    public async Task CatchUpAsync() =>
        await WaitForRevisionAsync((await daemon.Quorum.GetQuorumAsync(new GetQuorumRequest())).Quorum.Revision);

    public async Task WaitForRevisionAsync(ulong revision)
    {
        while (View.Quorum.Revision < revision) await _nextReport.Task;
    }

    private async Task ReportAsync(Quorum record, TimeSpan delay)
    {
        // Timers follow a coarser clock than leases, and can fire a few milliseconds early.
        var start = time.GetTimestamp();
        for (var left = delay; left > TimeSpan.Zero; left = delay - time.GetElapsedTime(start))
            await Task.Delay(left + TimeSpan.FromMilliseconds(1), time);
        var previous = View;
        if (!_gate.TryReport(record)) return;
        if (View.DiffersFrom(previous))
            BridgeLog.Write(
                $"ring {View.Ring.Representative:x}.{View.Ring.Sequence:x} has the nodes {string.Join(", ", View.Ring.Members)} "
                + $"and is {(record.Quorate ? "quorate" : "not quorate")}");
        ViewChanged?.Invoke(previous);
        _nextReport.SetResult();
        _nextReport = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
