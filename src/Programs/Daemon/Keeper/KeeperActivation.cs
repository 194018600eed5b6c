using Membership.Configuration;
using Membership.Daemon.Ring;

namespace Membership.Daemon.Keeper;

/// <summary>Starts the session with the keeper when a configuration file first needs it, at startup or at a reload.</summary>
/// <remarks>
/// The cluster places nothing on a member without a keeper, and does not wait for that member's probes. A reload therefore announces the
/// first resources only after the node has the lease page and the keeper's inventory. Otherwise an exclusive resource could start on the
/// fastest node beside a copy that already runs on this one.
/// </remarks>
internal sealed class KeeperActivation : IKeeperActivation
{
    /// <summary>Longer than <see cref="KeeperGracePeriod"/>, so only a keeper that keeps dropping its connection reaches it.</summary>
    private static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(30);

    private readonly RingHost _host;
    private readonly Action<ClusterConfiguration> _adoptDevices;
    private readonly LocalKeeper _keeper;
    private readonly Func<KeeperFiles> _openDirectory;
    private readonly Func<ClusterConfiguration, KeeperSession> _createSession;
    private readonly Lock _gate = new();
    private readonly TaskCompletionSource<Request> _requested = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _completed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="startup">The file at startup. If it needs a keeper, <paramref name="keeper"/> must have the keeper's files.</param>
    /// <param name="adoptDevices">Makes the fence devices and watchdogs of a file active. Called on the ring thread.</param>
    /// <param name="openDirectory">Locks the keeper directory, or throws <see cref="DaemonStartException"/>.</param>
    public KeeperActivation(
        RingHost host, ClusterConfiguration startup, Action<ClusterConfiguration> adoptDevices, LocalKeeper keeper,
        Func<KeeperFiles> openDirectory, Func<ClusterConfiguration, KeeperSession> createSession)
    {
        (_host, _adoptDevices, _keeper, _openDirectory, _createSession) = (host, adoptDevices, keeper, openDirectory, createSession);
        if (startup.NeedsKeeper || keeper.Lease.HasPage) _requested.SetResult(new Request(startup, null));
        if (startup.Resources.Count > 0) _completed.SetResult();   // the cluster itself waits for the keeper of such a node
    }

    public bool IsComplete => _completed.Task.IsCompleted;

    public async Task<string?> ActivateAsync(ClusterConfiguration file, CancellationToken cancellationToken)
    {
        try
        {
            lock (_gate)
            {
                if (!_requested.Task.IsCompleted) _requested.SetResult(new Request(file, _openDirectory()));
            }

            await _completed.Task.WaitAsync(ReportTimeout, TimeProvider.System, cancellationToken);
            return null;
        }
        catch (DaemonStartException unusable)
        {
            return unusable.Message;
        }
        catch (TimeoutException)
        {
            return $"it did not list its resources within {(int)ReportTimeout.TotalSeconds} s. Read its log, then reload again.";
        }
    }

    /// <summary>Waits for the first need, then runs the session and the resources of clients until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            var (file, opened) = await _requested.Task.WaitAsync(cancellationToken);
            if (opened is not null) await _host.InvokeAsync(_ => Attach(file, opened), cancellationToken);
            var session = _createSession(file);
            Task[] work =
            [
                session.RunAsync(cancellationToken),
                _keeper.Link.Consumers?.RunAsync(_host, cancellationToken) ?? Task.CompletedTask,
                CompleteAfterAsync(session.FirstReport),
            ];
            await foreach (var done in Task.WhenEach(work)) await done;   // the first failure stops the daemon
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }

        async Task CompleteAfterAsync(Task report)
        {
            await Task.WhenAny(report.WaitAsync(cancellationToken));
            if (report.IsCompleted) _completed.TrySetResult();
        }
    }

    private void Attach(ClusterConfiguration file, KeeperFiles opened)
    {
        _keeper.Attach(opened);
        _adoptDevices(file);   // so that the handshake arms the file's watchdog
    }

    /// <param name="Opened">The keeper's files, or null if <see cref="LocalKeeper"/> has had them since startup.</param>
    private sealed record Request(ClusterConfiguration File, KeeperFiles? Opened);
}
