using Membership.KeeperContract;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Nodes;

/// <summary>How a bridge that was tied to the daemon has ended.</summary>
/// <param name="Failure">What went wrong, or null for an orderly stop.</param>
internal sealed record BridgeEnd(string? Failure);

/// <summary>
/// Ends the daemon with its bridge. To corosync's clients the bridge is the node, so a node without a working bridge must not be a member.
/// </summary>
/// <param name="socket">Null if no bridge can connect.</param>
/// <param name="awaited">The bridge for which the daemon has waited at its start, if any.</param>
/// <param name="getTolerance">Returns for how long the cluster keeps a silent node as a member.</param>
internal sealed class BridgeTie(
    BridgeSocket? socket, TiedBridge? awaited, BridgeMark mark, Func<TimeSpan> getTolerance, Action<BridgeEnd> end, ILogger logger,
    TimeProvider time) : IDaemonModule
{
    /// <summary>A slow bridge only delays its clients, and its loss gets the node fenced. So a short timing does not apply to it.</summary>
    private static readonly TimeSpan SilenceMin = TimeSpan.FromSeconds(5);

    /// <summary>The changes to corosync.conf for which a reload has failed. Thread-safe.</summary>
    public IReadOnlyList<NodeListChange> UnappliedChanges
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    } = [];

    public IEnumerable<Task> Start(CancellationToken cancellationToken) => socket is null ? [] : [RunAsync(socket, cancellationToken)];

    private async Task RunAsync(BridgeSocket listener, CancellationToken cancellationToken)
    {
        try
        {
            var bridge = awaited ?? await listener.AcceptAsync(cancellationToken);
            using var lines = bridge.Lines;
            BridgeTieLog.Tied(logger);
            Task.Run(() => Mark(bridge.Program), CancellationToken.None).StopProcessOnFailure("marking the node for its bridge");
            end(await WaitForEndAsync(lines, cancellationToken));
        }
        catch (OperationCanceledException)
        {
            // The daemon is stopping.
        }
    }

    private void Mark(string program)
    {
        try
        {
            mark.Write(program);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            BridgeTieLog.NotMarked(logger, mark.FilePath, error.Message);
        }
    }

    private async Task<BridgeEnd> WaitForEndAsync(StreamReader lines, CancellationToken cancellationToken)
    {
        while (true)
        {
            var reading = ReadLineAsync(lines, cancellationToken);
            var limit = getTolerance() > SilenceMin ? getTolerance() : SilenceMin;

            // Intervals are counted instead of reading a clock, so that a pause of the whole machine is not blamed on the bridge.
            for (var silence = TimeSpan.Zero; !reading.IsCompleted; silence += BridgeTieProtocol.HeartbeatInterval)
            {
                if (silence > limit) return new BridgeEnd($"has not responded for {limit.TotalSeconds:0} s");
                await Task.WhenAny(reading, Task.Delay(BridgeTieProtocol.HeartbeatInterval, time, cancellationToken));
                cancellationToken.ThrowIfCancellationRequested();
            }

            switch (await reading)
            {
                case null: return new BridgeEnd("has exited unexpectedly");
                case BridgeTieProtocol.Stop: return new BridgeEnd(null);
                case var line when BridgeTieProtocol.ParseUnapplied(line) is { } changes: UnappliedChanges = changes; break;
            }
        }
    }

    private static async Task<string?> ReadLineAsync(StreamReader lines, CancellationToken cancellationToken)
    {
        try
        {
            return await lines.ReadLineAsync(cancellationToken);
        }
        catch (IOException)
        {
            return null;
        }
    }
}
