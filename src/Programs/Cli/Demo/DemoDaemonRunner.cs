using System.Diagnostics;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>
/// One run of a demo node's daemon: the process, and the loops that monitor it and send messages through it while it runs.
/// </summary>
internal sealed class DemoDaemonRunner : IAsyncDisposable
{
    private static readonly TimeSpan ConnectRetryInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan StatusPollInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The timeout for calls to the daemon. A healthy daemon responds within milliseconds, and a frozen one does not respond at all.
    /// </summary>
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(1);

    private readonly int _node;
    private readonly DemoEnvironment _environment;
    private readonly Process _process;
    private readonly CancellationTokenSource _ended = new();
    private readonly Task _work;
    private volatile MembershipClient? _daemon;
    private volatile bool _isExitExpected;
    private bool _mayHaveFaults;

    private DemoDaemonRunner(int node, DemoEnvironment environment, Process process)
    {
        _node = node;
        _environment = environment;
        _process = process;
        _work = RunAsync();
    }

    /// <summary>Starts the node's daemon and begins monitoring it.</summary>
    public static async Task<DemoDaemonRunner> StartAsync(int node, DemoEnvironment environment)
    {
        var folder = environment.Folder;
        var process = await environment.Launcher.StartAsync(
            environment.DaemonPath,
            [
                "--config", folder.ConfigurationPath, "--node", $"n{node}", "--state-dir", folder.GetStateDirectory(node), "--socket",
                folder.GetSocketPath(node), "--log-format", "text", "--allow-fault-injection",
            ],
            folder.GetLogPath(node));
        await environment.Events.WriteAsync(new DemoEvent.DaemonStarted(node, process.Id));
        return new DemoDaemonRunner(node, environment, process);
    }

    /// <summary>Waits for the daemon to exit and returns its exit code (128 plus the signal number if it was killed).</summary>
    public async Task<int> WaitForExitAsync(CancellationToken cancellationToken)
    {
        await _process.WaitForExitAsync(cancellationToken);
        return _process.ExitCode;
    }

    /// <summary>Whether the daemon process has exited.</summary>
    public bool HasExited => _process.HasExited;

    /// <summary>The client connected to the daemon, or null while there is no connection.</summary>
    public MembershipClient? DaemonClient => _daemon;

    /// <summary>Kills the daemon with SIGKILL.</summary>
    public void Kill()
    {
        _isExitExpected = true;
        _process.Kill();
    }

    /// <summary>
    /// Asks the daemon to leave the cluster, as <c>mbr node stop</c> does, or sends SIGTERM if it does not respond. Sends SIGKILL after the
    /// timeout. Returns the exit code.
    /// </summary>
    public async Task<int> StopAsync(TimeSpan timeout)
    {
        _isExitExpected = true;
        if (!await TryLeaveClusterAsync()) ProcessSignal.Terminate(_process);
        using var timeoutSource = new CancellationTokenSource(timeout, _environment.Time);
        try
        {
            return await WaitForExitAsync(timeoutSource.Token);
        }
        catch (OperationCanceledException)
        {
            _process.Kill();
            return await WaitForExitAsync(CancellationToken.None);
        }
    }

    /// <summary>
    /// Sends a leave request. This is preferred to SIGTERM: without a service manager the daemon must assume that SIGTERM may be a restart,
    /// and its resources would keep running for a while.
    /// </summary>
    private async Task<bool> TryLeaveClusterAsync()
    {
        if (_daemon is not { } daemon) return false;
        try
        {
            await daemon.CallAsync("Leaving", call => daemon.RawAdminService.LeaveAsync(new LeaveRequest(), call), CancellationToken.None);
            return true;
        }
        catch (MembershipException)
        {
            return false;
        }
    }

    /// <summary>Kills the process if it is still running, and waits for the monitoring loops to finish.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited) Kill();
        await _work;
        _process.Dispose();
        _ended.Dispose();
    }

    private async Task RunAsync()
    {
        var watching = WatchAsync(_ended.Token);
        var code = await WaitForExitAsync(CancellationToken.None);
        await _ended.CancelAsync();
        await watching;
        await _environment.Events.WriteAsync(new DemoEvent.DaemonExited(_node, code, _isExitExpected));
    }

    // Connects as soon as the daemon listens, and reconnects whenever the connection breaks while the process is running.
    private async Task WatchAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await ServeConnectionAsync(cancellationToken);
            }
            catch (MembershipException error) when (!cancellationToken.IsCancellationRequested)
            {
                await _environment.Events.WriteAsync(new DemoEvent.StreamEnded(_node, error.Detail), CancellationToken.None);
            }
            catch (Exception ended) when (ended is MembershipException or OperationCanceledException)
            {
                await _environment.Events.WriteAsync(new DemoEvent.StreamEnded(_node, null), CancellationToken.None);
            }

            // Cancellation ends the loop.
            await Task.Delay(ConnectRetryInterval, _environment.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ServeConnectionAsync(CancellationToken cancellationToken)
    {
        while (!File.Exists(_environment.Folder.GetSocketPath(_node)))
            await Task.Delay(ConnectRetryInterval, _environment.Time, cancellationToken);
        var options = new MembershipClientOptions
        {
            Endpoint = _environment.Folder.GetSocketPath(_node),
            Tls = null,
            CallTimeout = CallTimeout,
            ReconnectFor = TimeSpan.Zero,
            TimeProvider = _environment.Time,
        };
        await using var daemon = MembershipClient.Create(options);
        while (!await TryReadStatusAsync(daemon, cancellationToken))
            await Task.Delay(ConnectRetryInterval, _environment.Time, cancellationToken);
        // A new daemon has no faults. Clearing them anyway would appear in its history as an operator's command.
        var faults = _environment.Faults.GetRulesForNode(_node, _environment.Nodes);
        var mustSetFaults = _mayHaveFaults || faults.Count > 0;
        _mayHaveFaults = true;
        if (mustSetFaults) await daemon.Faults.SetAsync(faults, cancellationToken);
        using var connectionLost = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _daemon = daemon;
        try
        {
            List<Task> loops =
            [
                SubscribeAsync(daemon, connectionLost.Token), PollStatusAsync(daemon, connectionLost.Token),
                SendMessagesAsync(daemon, connectionLost.Token),
            ];
            if (_environment.Service is not null) loops.Add(WatchResourcesAsync(daemon, connectionLost.Token));
            var first = await Task.WhenAny(loops);
            await connectionLost.CancelAsync();
            // The loop that ended first reports the cause below.
            await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await first;
        }
        finally
        {
            _daemon = null;
        }
    }

    private async Task<bool> TryReadStatusAsync(MembershipClient daemon, CancellationToken cancellationToken)
    {
        try
        {
            var status = await daemon.GetStatusAsync(cancellationToken);
            await _environment.Events.WriteAsync(new DemoEvent.StatusPolled(_node, status), cancellationToken);
            return true;
        }
        catch (MembershipException) when (!cancellationToken.IsCancellationRequested)
        {
            return false; // The daemon is not listening yet. The caller retries until the process exits.
        }
    }

    private async Task SubscribeAsync(MembershipClient daemon, CancellationToken cancellationToken)
    {
        await _environment.Events.WriteAsync(new DemoEvent.StreamOpened(_node), cancellationToken);
        await foreach (var events in daemon.SubscribeAsync(new SubscribeOptions { HeadersOnly = true }, cancellationToken))
            await _environment.Events.WriteAsync(new DemoEvent.RingEventsReceived(_node, events), cancellationToken);
    }

    private async Task WatchResourcesAsync(MembershipClient daemon, CancellationToken cancellationToken)
    {
        await foreach (var table in daemon.Resources.WatchAsync(cancellationToken))
            await _environment.Events.WriteAsync(new DemoEvent.ResourceTableChanged(_node, table), cancellationToken);
    }

    private async Task PollStatusAsync(MembershipClient daemon, CancellationToken cancellationToken)
    {
        while (true)
        {
            GetStatusResponse? status = null;
            try
            {
                status = await daemon.GetStatusAsync(cancellationToken);
            }
            catch (MembershipException error) when (error.Reason is MembershipReason.TimedOut)
            {
                // The daemon is frozen or overloaded. The null status is displayed as "no response".
            }

            await _environment.Events.WriteAsync(new DemoEvent.StatusPolled(_node, status), cancellationToken);
            await Task.Delay(StatusPollInterval, _environment.Time, cancellationToken);
        }
    }

    private async Task SendMessagesAsync(MembershipClient daemon, CancellationToken cancellationToken)
    {
        await using var stream = await daemon.OpenMulticastAsync(new MulticastOptions { FlushTimeout = TimeSpan.Zero }, cancellationToken);
        var receiving = ReadReceiptsAsync(stream, cancellationToken);
        var generator = new MessageGenerator(_environment.Time, new Random(_environment.Seed + _node));
        while (!receiving.IsCompleted)
        {
            foreach (var payload in await generator.NextBatchAsync(_environment.MessageRate / _environment.Nodes, cancellationToken))
                await stream.SendAsync(payload, cancellationToken);
        }

        await receiving;
    }

    private async Task ReadReceiptsAsync(MulticastStream stream, CancellationToken cancellationToken)
    {
        await foreach (var receipt in stream.ReadReceiptsAsync(cancellationToken))
            await _environment.Events.WriteAsync(
                new DemoEvent.ReceiptsReceived(_node, receipt.IsDelivered ? 1 : 0, receipt.IsDelivered ? 0 : 1), cancellationToken);
    }
}
