using System.Net.Sockets;
using System.Threading.Channels;
using Membership.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Linux;
using Membership.ResourceTypes;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Maintains the connection to the local keeper. Forwards the node's commands to the keeper and the keeper's events to the node, and
/// reconnects after a loss.
/// </summary>
/// <param name="directory">The keeper's directory, which contains its socket.</param>
/// <param name="node">The name of the local node.</param>
/// <param name="self">The id of the local node.</param>
/// <param name="incarnationId">The incarnation id, which identifies this run of the daemon.</param>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="keeper">Provides the ring thread's commands, and receives the keeper's status.</param>
/// <param name="watchdog">Returns this node's watchdog settings from the active configuration, or null if it has none.</param>
/// <param name="launcher">Starts a keeper if none is listening. Null if the service manager starts the keeper.</param>
/// <param name="logger">Logs when the keeper connects and disconnects.</param>
/// <param name="time">The clock that schedules reconnection attempts.</param>
internal sealed class KeeperSession(
    string directory,
    string node,
    NodeId self,
    string incarnationId,
    RingHost host,
    LocalKeeper keeper,
    ResourceHistory resources,
    Func<WatchdogConfiguration?> watchdog,
    KeeperLauncher? launcher,
    ILogger logger,
    TimeProvider time)
{
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest time that this node waits for the keeper's first scan for unmanaged resources.</summary>
    private static readonly TimeSpan FirstScanTimeout = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _firstReport = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isUnresponsive;   // initially false, because the node expects a keeper from startup

    /// <summary>Completes when the node has the keeper's inventory, or has learned that the keeper is unresponsive.</summary>
    public Task FirstReport => _firstReport.Task;

    /// <summary>The resources in the first configuration file that needed the keeper.</summary>
    public IReadOnlyList<ResourceSpec> StartupResources { get; init; } = [];

    /// <summary>Creates the publisher of the cluster's state for a new keeper connection. If null, no state is sent.</summary>
    public Func<KeeperConnection, ClusterStatePublisher>? CreateStatePublisher { get; init; }

    /// <summary>Returns the resources in this node's configuration file.</summary>
    public Func<IReadOnlyList<ResourceSpec>> GetConfiguredResources { get; init; } = static () => [];

    /// <summary>Returns the absolute form of a path that may be relative to the configuration file.</summary>
    public Func<string, string> ResolvePath { get; init; } = Path.GetFullPath;

    /// <summary>Returns the name of a node in the active configuration.</summary>
    public Func<NodeId, string> GetNodeName { get; init; } = static node => $"{node}";

    /// <summary>Returns the id of the state directory, or 0 if there is none.</summary>
    public Func<ulong> GetStateId { get; init; } = static () => 0;

    /// <summary>Connects to the keeper, and reconnects after each loss, until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            var grace = new KeeperGracePeriod(() => launcher is { IsFirstKeeperRunning: true }, time);
            while (true)
            {
                if (await RunConnectionAsync(grace, cancellationToken))
                {
                    keeper.Status.SetResponding(false);
                    KeeperSessionLog.ConnectionLost(logger, node, directory);
                    grace.OnConnectionLost();
                    _isUnresponsive = false;
                }
                else if (grace.Remaining == TimeSpan.Zero) await ReportUnresponsiveAsync(cancellationToken);

                launcher?.StartIfNeeded();
                await Task.Delay(ReconnectDelay, time, cancellationToken);
            }
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The daemon is stopping.
        }
    }

    private async Task ReportUnresponsiveAsync(CancellationToken cancellationToken)
    {
        if (_isUnresponsive) return;
        _isUnresponsive = true;
        KeeperSessionLog.Unresponsive(logger, node, directory);
        await host.InvokeAsync(loop => loop.Node.OnKeeper(loop.Now, null, loop), cancellationToken);
        _firstReport.TrySetResult();
    }

    /// <summary>Handles one connection from the handshake until it is lost. Returns false if no keeper completed the handshake.</summary>
    private async Task<bool> RunConnectionAsync(KeeperGracePeriod grace, CancellationToken cancellationToken)
    {
        // A failed connection formats a stack trace, for which the runtime loads several MiB of method names and keeps them.
        if (!File.Exists(KeeperDirectory.GetSocketPath(directory))) return false;
        KeeperConnection link;
        try
        {
            link = await KeeperConnection.ConnectAsync(directory, cancellationToken);
        }
        catch (SocketException)
        {
            return false;
        }

        await using (link)
        {
            var commands = keeper.Commands.Reset();
            if (!await link.SendAsync(new KeeperCommand.Hello(node, incarnationId, DaemonVersion.Text), cancellationToken)) return false;
            await using var events = link.ReadAsync(cancellationToken).GetAsyncEnumerator(cancellationToken);
            if (!await ReadDuringHandshakeAsync(events, grace, cancellationToken)) return false;
            if (events.Current is not KeeperEvent.Inventory inventory)
            {
                if (events.Current is KeeperEvent.Rejected rejected) KeeperSessionLog.CommandRejected(logger, node, rejected.Reason);
                return false;
            }

            var isSupported = KeeperHandshake.IsSupported(inventory.Version);
            if (isSupported) await ServeAsync(link, inventory, events, commands, cancellationToken);
            else await RefuseAsync(events, grace, cancellationToken);
            return isSupported;
        }
    }

    /// <summary>
    /// Ignores a keeper that is too old until it exits. It gets no command, so the next keeper can adopt its resources while their lease
    /// lasts. The node treats it like a keeper that does not respond.
    /// </summary>
    private async Task RefuseAsync(IAsyncEnumerator<KeeperEvent> events, KeeperGracePeriod grace, CancellationToken cancellationToken)
    {
        KeeperSessionLog.KeeperTooOld(logger, node);
        keeper.Status.IsRefused = true;
        while (keeper.Status.IsRefused) keeper.Status.IsRefused = await ReadDuringHandshakeAsync(events, grace, cancellationToken);
    }

    /// <summary>Exchanges commands and events with a keeper that has completed the handshake, until the connection is lost.</summary>
    private async Task ServeAsync(
        KeeperConnection link, KeeperEvent.Inventory inventory, IAsyncEnumerator<KeeperEvent> events, ChannelReader<KeeperCommand> commands,
        CancellationToken cancellationToken)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var clusterState = CreateStatePublisher?.Invoke(link);
        var balancers = new KeeperBalancerClient(link, self, host, resources, GetConfiguredResources, ResolvePath);
        var routers = new RouterPublisher(link, self, host, resources, GetConfiguredResources, ResolvePath);
        if (inventory.HasRouters) routers.KeeperHasRouters = true;
        var hooks = new HookPublisher(link, self, resources, keeper.Status, AddEnvironment);
        var gates = new UnitGatePublisher(link, resources, GetConfiguredResources, new UnitGateFiles(directory).ListUnits().Count > 0);
        var firstProbe = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var watchdogController = new KeeperWatchdogClient(node, link, host, keeper.Status, watchdog, logger, time);
        var monitor = new KeeperMonitor(
            link, host, keeper.Status, resources, self, StartupResources, GetConfiguredResources, clusterState, routers, hooks, time)
        { ResolvePath = ResolvePath };
        keeper.Probes.OnConnected(link.SendAsync);
        keeper.Fencing.OnConnected(link.SendAsync);
        List<Task> work =
        [
            StopDaemonOnFailure(ForwardCommandsAsync(link, commands, clusterState, routers, hooks, balancers, gates, ended.Token)),
            StopDaemonOnFailure(gates.RunAsync(ended.Token)),
            StopDaemonOnFailure(balancers.RunAsync(ended.Token)),
        ];
        await host.InvokeAsync(loop => BeginProbing(loop, firstProbe), cancellationToken);
        work.Add(StopDaemonOnFailure(TickScanClientAsync(ended.Token)));
        work.Add(StopDaemonOnFailure(monitor.RunAsync(ended.Token)));
        work.Add(StopDaemonOnFailure(watchdogController.RunAsync(inventory, ended.Token)));
        work.Add(StopDaemonOnFailure(CompleteHandshakeAsync(
            inventory, watchdogController, Task.WhenAll(firstProbe.Task, watchdogController.FirstResponse), ended.Token)));
        List<KeeperEvent> batch = [];
        while (await events.MoveNextAsync())
        {
            monitor.OnMessage();
            var isBatched = events.Current is KeeperEvent.Running or KeeperEvent.Stopped or KeeperEvent.ExpiryPolicySet;
            if (isBatched) batch.Add(events.Current);
            if (!isBatched || !link.HasEvent) await HandleBatchAsync(batch, cancellationToken);
            if (isBatched) continue;

            // Not awaited, so that keeper events are still processed meanwhile.
            if (events.Current is KeeperEvent.Leaving) work.Add(StopDaemonOnFailure(HandleKeeperShutdownAsync(link, ended.Token)));
            else if (events.Current is KeeperEvent.ProbeResult probed) keeper.Probes.HandleResponse(probed);
            else if (events.Current is KeeperEvent.FenceResult powered) keeper.Fencing.HandleResponse(powered);
            else if (events.Current is KeeperEvent.ServersObserved servers) await balancers.ReportAsync(servers, cancellationToken);
            else if (events.Current is KeeperEvent.ScanResult seen)
                await host.InvokeAsync(loop => HandleScanResult(loop, seen, firstProbe), cancellationToken);
            else if (events.Current is KeeperEvent.WatchdogStatus guarded)
                await watchdogController.HandleStatusAsync(guarded, cancellationToken);
            else await HandleEventAsync(events.Current, cancellationToken);
        }

        await HandleBatchAsync(batch, cancellationToken);
        keeper.Probes.OnDisconnected();
        keeper.Fencing.OnDisconnected();
        await ended.CancelAsync();
        await Task.WhenAll(work);
        // Must follow this connection's last event and precede the next connection's first command.
        await host.InvokeAsync(EndConnection, cancellationToken);
    }

    /// <param name="firstProbe">Completed here if there is no probe to wait for.</param>
    private void BeginProbing(RingLoop loop, TaskCompletionSource firstProbe)
    {
        var scans = keeper.Link.OnConnected();
        loop.Node.SetKeeperCanSuspend(true);
        loop.Node.OnKeeperConnected(loop.Now, loop);
        if (scans.IsProbeInFlight) return;
        firstProbe.SetResult();
        scans.OnTick();
    }

    private void HandleScanResult(RingLoop loop, KeeperEvent.ScanResult scan, TaskCompletionSource firstProbe)
    {
        keeper.Status.ScanWarnings = scan.Remarks ?? [];
        if (keeper.Link.Scans?.HandleResult(scan) is not { } result) return;
        loop.Node.OnActivityProbeResult(loop.Now, result, loop);
        firstProbe.TrySetResult();
    }

    private async Task TickScanClientAsync(CancellationToken cancellationToken)
    {
        try
        {
            var timer = new HousekeepingTimer(KeeperScanClient.TickInterval, time);
            while (await timer.WaitForNextTickAsync(cancellationToken))
                await host.InvokeAsync(_ => keeper.Link.Scans?.OnTick(), cancellationToken);
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The connection has ended, or the daemon is stopping.
        }
    }

    private void EndConnection(RingLoop loop)
    {
        keeper.Link.OnLost();
        loop.Node.OnKeeperLost();
    }

    /// <summary>
    /// Makes a failure of the task stop the daemon immediately. The task is otherwise awaited only when the connection ends, which may
    /// never happen.
    /// </summary>
    private static Task StopDaemonOnFailure(Task work)
    {
        work.StopProcessOnFailure("the session with the keeper");
        return work;
    }

    /// <summary>
    /// Reads the next message, and returns false if the connection has ended. Reports the keeper as unresponsive if the grace period ends
    /// first: a frozen keeper accepts connections but sends nothing until it resumes.
    /// </summary>
    private async Task<bool> ReadDuringHandshakeAsync(
        IAsyncEnumerator<KeeperEvent> events, KeeperGracePeriod grace, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var next = events.MoveNextAsync().AsTask();
        var timeout = Task.Delay(grace.Remaining, time, limit.Token);
        var isLate = await Task.WhenAny(next, timeout) == timeout && !timeout.IsCanceled;
        await limit.CancelAsync();
        if (isLate) await ReportUnresponsiveAsync(cancellationToken);
        return await next;
    }

    private async Task ForwardCommandsAsync(
        KeeperConnection link, ChannelReader<KeeperCommand> commands, ClusterStatePublisher? clusterState, RouterPublisher routers,
        HookPublisher hooks, KeeperBalancerClient balancers, UnitGatePublisher gates, CancellationToken cancellationToken)
    {
        try
        {
            while (await commands.WaitToReadAsync(cancellationToken))
            {
                // The ring thread may still be queuing the other starts or stops of the same decision.
                if (commands.TryPeek(out var first) && first is KeeperCommand.Start or KeeperCommand.Stop)
                    await AwaitEndOfInputAsync(cancellationToken);
                List<KeeperCommand> batch = [];
                while (commands.TryRead(out var command)) batch.Add(AddEnvironment(command));
                if (clusterState is not null
                    && batch.Exists(static each => each is KeeperCommand.Start or KeeperCommand.Scan or KeeperCommand.OrderCopy))
                    await clusterState.SendIfChangedAsync(cancellationToken);
                if (batch.Exists(static each => each is KeeperCommand.Start or KeeperCommand.Stop or KeeperCommand.Scan))
                    await routers.SendIfChangedAsync(cancellationToken);
                if (batch.Exists(static each => each is KeeperCommand.Start)) await balancers.SendIfChangedAsync(cancellationToken);
                if (batch.Exists(static each => each is KeeperCommand.Start)) await gates.SendIfChangedAsync(cancellationToken);
                if (batch.Exists(static each => each is KeeperCommand.Stop)) await hooks.SendIfChangedAsync(cancellationToken);
                if (!await link.SendAllAsync(batch, cancellationToken)) return;
            }

            await link.DisposeAsync();   // commands were dropped; reconnecting resynchronizes the full state
        }
        catch (OperationCanceledException)
        {
            // The connection has ended.
        }
    }

    private async Task AwaitEndOfInputAsync(CancellationToken cancellationToken)
    {
        try
        {
            await host.InvokeAsync(static _ => true, cancellationToken);
        }
        catch (RingStoppedException)
        {
            // No further command follows.
        }
    }

    private KeeperCommand AddEnvironment(KeeperCommand command) => command is KeeperCommand.OrderCopy order
        ? AgentNotification.AddNodeNames(order, GetNodeName)
        : ResourceEnvironment.AddTo(command, new LocalFacts(node, self.Value, GetStateId, ResolvePath), GetConfiguredResources());

    /// <summary>
    /// Handles a permanent keeper shutdown: stops its resources so that they start on other nodes. Resources that an operator put on hold
    /// are left as they are and not waited for.
    /// </summary>
    private async Task HandleKeeperShutdownAsync(KeeperConnection link, CancellationToken cancellationToken)
    {
        try
        {
            KeeperSessionLog.ShuttingDown(logger, node);
            await host.InvokeAsync(loop => loop.Node.OnKeeperEvent(loop.Now, new KeeperEvent.Leaving(), loop), cancellationToken);
            for (var revision = resources.LastRevision;
                !await host.QueryAsync(static ring => ring.Node.HasReleasedResources, cancellationToken); revision = resources.LastRevision)
                await resources.WaitForNewerRevisionAsync(revision, cancellationToken);
            await link.SendAsync(new KeeperCommand.Leave(), cancellationToken);
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The keeper has exited, or the daemon is stopping.
        }
    }

    /// <summary>Passes the keeper's initial resource list to the node.</summary>
    /// <remarks>
    /// If the keeper holds nothing, as after a reboot, this first waits for the scan for unmanaged resources and for the watchdog to be
    /// armed, so that nothing starts elsewhere before those results are known. If the keeper holds resources, they are reported
    /// immediately, before their lease expires.
    /// </remarks>
    private async Task CompleteHandshakeAsync(
        KeeperEvent.Inventory holding, KeeperWatchdogClient watchdogController, Task first, CancellationToken cancellationToken)
    {
        try
        {
            if (holding.Resources.All(static run => run.HasEnded))
                await Task.WhenAny(first, Task.Delay(FirstScanTimeout, time, cancellationToken));
            await ReportInventoryAsync(holding, watchdogController, cancellationToken);
        }
        catch (Exception exception) when (exception is OperationCanceledException or RingStoppedException)
        {
            // The connection has ended, or the daemon is stopping.
        }
    }

    private Task ReportInventoryAsync(KeeperEvent.Inventory holding, KeeperWatchdogClient watchdog, CancellationToken cancellationToken)
    {
        KeeperSessionLog.Connected(logger, node, directory, holding.Resources.Count(static run => !run.HasEnded));
        keeper.Status.SetResponding(true, holding.Version);
        return host.InvokeAsync(loop => ReportKeeperState(loop, holding, watchdog), cancellationToken);
    }

    /// <summary>Passes events to the node in one input, because each input costs time for every resource of the cluster.</summary>
    private Task HandleBatchAsync(List<KeeperEvent> batch, CancellationToken cancellationToken)
    {
        if (batch.Count == 0) return Task.CompletedTask;
        KeeperEvent[] keeperEvents = [.. batch];
        batch.Clear();
        foreach (var stopped in keeperEvents.OfType<KeeperEvent.Stopped>().Where(static stopped => stopped.Failed))
            ResourceLog.ResourceFailed(logger, node, stopped.Name, stopped.Reason);
        return host.InvokeAsync(loop => loop.Node.OnKeeperEvents(loop.Now, keeperEvents, loop), cancellationToken);
    }

    private Task HandleEventAsync(KeeperEvent keeperEvent, CancellationToken cancellationToken)
    {
        switch (keeperEvent)
        {
            case KeeperEvent.Troubled { Trouble: not Trouble.Backup } troubled:
                KeeperSessionLog.ResourceUnhealthy(logger, node, troubled.Name, troubled.Reason);
                break;
            case KeeperEvent.Suspended suspended:
                return host.InvokeAsync(
                    loop => loop.Node.OnKeeperEvent(
                        loop.Now, suspended with { CoveredAtNs = ToNodeTime(loop, suspended.CoveredAtNs) }, loop),
                    cancellationToken);
            case KeeperEvent.CopyObserved copy:
                return host.InvokeAsync(
                    loop => loop.Node.OnCopyStatus(loop.Now, KeeperCopyMessages.Convert(copy), loop), cancellationToken);
            case KeeperEvent.Pong:
                return Task.CompletedTask;
            case KeeperEvent.Rejected rejected:
                KeeperSessionLog.CommandRejected(logger, node, rejected.Reason);
                return Task.CompletedTask;
        }

        return host.InvokeAsync(loop => loop.Node.OnKeeperEvent(loop.Now, keeperEvent, loop), cancellationToken);
    }

    private void ReportKeeperState(RingLoop loop, KeeperEvent.Inventory holding, KeeperWatchdogClient watchdog)
    {
        watchdog.ReportTimeout(loop);
        var runs = holding.Resources.Select(run => run.CoveredAtNs is { } at ? run with { CoveredAtNs = ToNodeTime(loop, at) } : run);
        loop.Node.OnKeeperInventory(loop.Now, [.. runs], keeper.Link.Consumers?.HeldResources ?? [], loop);
        _firstReport.TrySetResult();
    }

    private static long ToNodeTime(RingLoop loop, long monotonicNs) => loop.Clock.ToInstant(monotonicNs).Nanoseconds;
}
