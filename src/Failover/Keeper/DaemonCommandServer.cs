using System.Buffers;
using System.Net.Sockets;
using System.Threading.Channels;
using Membership.Keeper.Alerts;
using Membership.Keeper.Fencing;
using Membership.Keeper.Installation;
using Membership.Keeper.Readiness;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>Accepts connections from the daemon and dispatches its commands. Resources keep running when the daemon disconnects.</summary>
internal sealed class DaemonCommandServer(
    Socket listener, HeldResources resources, ProbeRunner probes, FenceExecutor fencing, PrerequisiteChecker prerequisites, KeeperLog log,
    AlertCommandRunner alerts, SettingsTrials trials, WatchedAddresses addresses, TimeProvider time)
{
    /// <summary>The maximum number of events queued for a daemon that is not reading. On overflow its connection is closed.</summary>
    private const int QueuedEventsMax = 4096;

    /// <summary>No further event is added to a write of this size.</summary>
    private const int WriteBytesMax = 32 * 1024;

    /// <summary>The maximum number of concurrent connections. Further connections are closed immediately.</summary>
    private const int ConnectionsMax = 32;

    private readonly InstallCommandHandler _installs = new(log, time);
    private int _connectionCount;
    private string? _lastRefusedIncarnation;

    /// <summary>Whether at least one connection is open.</summary>
    public bool IsConnected => Volatile.Read(ref _connectionCount) > 0;

    /// <summary>Accepts connections until cancelled, then waits until their queued events have been sent.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        List<Task> connections = [];
        try
        {
            while (true)
            {
                var socket = await listener.AcceptAsync(cancellationToken);
                connections.RemoveAll(static connection => connection.IsCompleted);
                if (Interlocked.Increment(ref _connectionCount) <= ConnectionsMax)
                {
                    connections.Add(ServeAsync(socket, cancellationToken));
                    connections[^1].LogOnFailure("serving a daemon connection");   // Not fatal: the daemon reconnects.
                }
                else
                {
                    Interlocked.Decrement(ref _connectionCount);
                    socket.Dispose();
                }
            }
        }
        finally
        {
            await Task.WhenAll(connections);
        }
    }

    private async Task ServeAsync(Socket socket, CancellationToken cancellationToken)
    {
        await using var stream = new NetworkStream(socket, ownsSocket: true);
        var events = Channel.CreateBounded<KeeperEvent>(
            new BoundedChannelOptions(QueuedEventsMax) { SingleReader = true, FullMode = BoundedChannelFullMode.Wait });
        var writing = WriteEventsAsync(stream, events.Reader);
        writing.StopProcessOnFailure("writing to the daemon");   // Fatal: the daemon's commands would never get a response.
        try
        {
            await ReadCommandsAsync(new LineReader(stream), events.Writer, cancellationToken);
        }
        catch (InvalidDataException e)
        {
            log.WriteLine($"closed a daemon connection: {e.Message}");
            events.Writer.TryWrite(new KeeperEvent.Rejected(e.Message));
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or OperationCanceledException)
        {
            // The daemon disconnected, which is normal.
        }
        finally
        {
            events.Writer.TryComplete();
            fencing.OnDisconnected(events.Writer);
            await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Interlocked.Decrement(ref _connectionCount);
        }
    }

    private async Task ReadCommandsAsync(LineReader lines, ChannelWriter<KeeperEvent> events, CancellationToken cancellationToken)
    {
        await using var readiness = new ReadinessMonitor(prerequisites, addresses, events, time);
        List<KeeperCommand> batch = [];
        while (await lines.ReadAsync(cancellationToken) is { } line)
        {
            if (KeeperJson.TryRead(line.Span, out KeeperCommand? command, out var error)
                && command is KeeperCommand.Start or KeeperCommand.Stop or KeeperCommand.SetExpiryPolicy)
            {
                batch.Add(command);
                if (batch.Count == CollectionPause.CommandsMin) CollectionPause.Begin(time);
                if (lines.IsDrained) HandleBatch(batch, events);
                continue;
            }

            HandleBatch(batch, events);
            if (command is KeeperCommand.Hello hello && !KeeperHandshake.IsSupported(hello.Version))
            {
                ReportRefusal(hello, events);
                return;
            }

            if (command is null) events.TryWrite(new KeeperEvent.Rejected(error));
            // Not awaited: a probe can take seconds.
            else if (command is KeeperCommand.Probe probe) probes.HandleAsync(probe, events).LogOnFailure("a probe");
            else if (command is KeeperCommand.ProbeAs probeAs) probes.HandleAsync(probeAs, events).LogOnFailure("a probe");
            else if (command is KeeperCommand.Alert alert) alerts.HandleAsync(alert, events).LogOnFailure("an alert");
            else if (command is KeeperCommand.ReadOutput read) resources.SendOutputAsync(read, events).LogOnFailure("reading output");
            else if (command is KeeperCommand.Fence fenceCommand && resources.IsActiveDaemon(events))
                fencing.HandleAsync(fenceCommand, events).LogOnFailure("a fencing operation");
            else if (command is KeeperCommand.CheckInstall check) _installs.HandleAsync(check, events).LogOnFailure("a directory check");
            else if (command is KeeperCommand.InstallKeys keys) _installs.HandleAsync(keys, events).LogOnFailure("a change of keys");
            else if (command is KeeperCommand.InstallSecrets secrets)
                _installs.HandleAsync(secrets, events).LogOnFailure("a change of secrets");
            else if (command is KeeperCommand.Install install) _installs.HandleAsync(install, events).LogOnFailure("an installation");
            else if (command is KeeperCommand.RestrictConfiguration file) _installs.HandleAsync(file, events).LogOnFailure("a mode change");
            else if (command is KeeperCommand.AddReadinessTarget target) readiness.AddTarget(target);
            else if (command is KeeperCommand.WatchReadiness) await readiness.WatchAddedTargetsAsync();
            else if (command is KeeperCommand.CheckReadiness) await readiness.CheckAddedTargetsAsync();
            else if (command is KeeperCommand.TryChecks checks) trials.HandleAsync(checks, events).LogOnFailure("trying health checks");
            else if (command is KeeperCommand.TryMountPoints mounts) trials.HandleAsync(mounts, events).LogOnFailure("trying mount points");
            else if (command is KeeperCommand.TryImages images) trials.HandleAsync(images, events).LogOnFailure("trying images");
            else resources.HandleCommands([command], events);
        }
    }

    /// <summary>Gives the reason only once for each run of a daemon, because it reconnects several times a second.</summary>
    private void ReportRefusal(KeeperCommand.Hello hello, ChannelWriter<KeeperEvent> events)
    {
        const string reason = $"the daemon is older than release {KeeperHandshake.OldestRelease}, and this keeper cannot work with it. "
            + "Upgrade and restart membershipd";
        if (Interlocked.Exchange(ref _lastRefusedIncarnation, hello.Boot) == hello.Boot) return;
        log.WriteLine($"node {hello.Node}: {reason}.");
        events.TryWrite(new KeeperEvent.Rejected(reason));
    }

    /// <summary>Executes the starts, stops and policies that have arrived together. A failover sends many of them at once.</summary>
    private void HandleBatch(List<KeeperCommand> batch, ChannelWriter<KeeperEvent> events)
    {
        if (batch.Count > 0) resources.HandleCommands(batch, events);
        batch.Clear();
    }

    /// <summary>Writes events to the daemon until the channel completes, then shuts the connection down.</summary>
    private static async Task WriteEventsAsync(NetworkStream stream, ChannelReader<KeeperEvent> events)
    {
        try
        {
            while (await events.WaitToReadAsync())
            {
                // The daemon handles the events of one write together.
                var lines = new ArrayBufferWriter<byte>();
                while (lines.WrittenCount < WriteBytesMax && events.TryRead(out var next)) lines.Write(KeeperJson.SerializeLine(next));
                await stream.WriteAsync(lines.WrittenMemory);
            }

            stream.Socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // The connection is closed. The read loop detects that too.
        }
    }
}
