using Grpc.Core;
using Membership.Corosync.Hosting;
using Membership.V1;

namespace Membership.Corosync.Cluster;

/// <summary>Follows the daemon's quorum state and settings. Its loops throw <see cref="RpcException"/> if the daemon is lost.</summary>
internal sealed class ClusterMonitor(
    DaemonServices daemon, GetSettingsResponse settings, ViewGate gate, SbdWait sbd, EventLoop loop, TimeProvider time)
{
    private static readonly TimeSpan SettingsInterval = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan DeparturePollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>A silent daemon counts as lost this long after the other nodes must have excluded it.</summary>
    private static readonly TimeSpan SilenceMargin = TimeSpan.FromSeconds(10);

    private TaskCompletionSource _nextReport = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Raised with the previous state when <see cref="View"/> has changed.</summary>
    public event Action<ReportedView>? ViewChanged;

    public event Action? SettingsChanged;

    public DaemonServices Daemon => daemon;

    public SbdWait Sbd => sbd;

    public GetSettingsResponse Settings { get; private set; } = settings;

    public ReportedView View => gate.Reported;

    public async Task WatchQuorumAsync()
    {
        using var call = daemon.Quorum.WatchQuorum(new WatchQuorumRequest());
        while (await call.ResponseStream.MoveNext(CancellationToken.None))
        {
            if (call.ResponseStream.Current.Quorum is { } record) Observe(record);
        }
    }

    /// <summary>Ends the wait for absent nodes, in the daemon and in the bridge.</summary>
    public async Task CancelWaitForAllAsync()
    {
        await daemon.Admin.CancelWaitForAllAsync(new CancelWaitForAllRequest());
        await AcceptQuorumAsync();
    }

    /// <summary>Ends the bridge's own wait, because an operator has decided about quorum. Returns when clients see the result.</summary>
    public async Task AcceptQuorumAsync()
    {
        if (gate.CancelWait() is { } record) Observe(record);
        await CatchUpAsync();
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

    private void Observe(Quorum record)
    {
        if (record.View is { } view) sbd.Observe(view);
        if (gate.Observe(record)) loop.Supervise(ReportAsync(record));
    }

    /// <summary>A clean stop must not delay the groups, or sbd would reset nodes whose Pacemaker cannot elect a controller.</summary>
    private async Task<bool> MustWaitForSbdAsync()
    {
        if (sbd.ListAwaited(TimeSpan.FromMilliseconds(Settings.TokenMs)) is not { Count: > 0 } lost) return false;
        var status = await daemon.Status.GetStatusAsync(new GetStatusRequest());
        return lost.Except(status.Nodes.Where(static node => node.Absence == "left").Select(static node => node.Node)).Any();
    }

    private async Task ReportAsync(Quorum record)
    {
        while (record.Quorate && gate.IsLatest(record) && await MustWaitForSbdAsync()) await Task.Delay(DeparturePollInterval, time);
        var previous = View;
        if (!gate.TryReport(record)) return;
        if (View.DiffersFrom(previous))
            BridgeLog.Write(
                $"ring {View.Ring.Representative:x}.{View.Ring.Sequence:x} has the nodes {string.Join(", ", View.Ring.Members)} "
                + $"and is {(View.Quorum.Quorate ? "quorate" : "not quorate")}"
                + (View.IsWaitingForAll ? ", because it waits for all nodes (pcs quorum unblock ends the wait)" : ""));
        ViewChanged?.Invoke(previous);
        _nextReport.SetResult();
        _nextReport = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
