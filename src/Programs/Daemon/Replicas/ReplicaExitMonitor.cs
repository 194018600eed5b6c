using System.Threading.Channels;
using Grpc.Core;
using Membership.Checkpoints;
using Membership.Client.Replicas;
using Membership.Daemon.Locks;
using Membership.Links;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Replicas;

/// <summary>Removes a local replica from its state's record once its process has exited, as it would have done itself (R7).</summary>
/// <param name="request">Submits a request to the checkpoints.</param>
internal sealed class ReplicaExitMonitor(
    NodeId self, Func<CheckpointRequest, CancellationToken, Task<CheckpointResult>> request, WatchedReplicasFile file,
    ParkedFileStore parked, ILogger logger, TimeProvider time) : IDaemonModule
{
    /// <summary>Further replicas are not watched, like remote ones.</summary>
    private const int WatchedMax = 4096;

    private static readonly TimeSpan ScanInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>An absent replica that the record does not name is watched this long, in case a late proposal lists it.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(30);

    // Each session that joins writes two events, and the loop never waits for a client.
    private readonly Channel<(WatchedReplica Replica, int Sessions)> _events =
        Channel.CreateUnbounded<(WatchedReplica, int)>(new UnboundedChannelOptions { SingleReader = true });
    private readonly Dictionary<WatchedReplica, Watch> _watches = [];

    public IEnumerable<Task> Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    public static CheckpointRequest CreateRemoval(CheckpointEntry stored, ReplicaRecord record, ReplicaId replica) =>
        new(CheckpointAction.Put, stored.Name)
        {
            Value = record.Without(replica).ToBytes(paddedTo: stored.Value.Length),
            ExpectedVersion = stored.Version,
        };

    /// <summary>Begins to watch a client that joins a group, if it is a replica. Returns what to call when its session ends.</summary>
    /// <param name="peer">The id of the process at the Unix socket, or 0.</param>
    public Action? OnJoining(string group, ClientDescription client, uint peer)
    {
        if (!ReplicaNames.IsReserved(group) || client.Label.Length == 0) return null;
        if (ClientProcesses.Capture(self, (int)peer, guard: 0) is not { } processes) return null;
        if (!ProcessStart.Matches(peer, client.ProcessId, processes.Client.Ticks)) return null;
        var replica = new WatchedReplica(group, client.Label, client.ProcessId, processes);
        _events.Writer.TryWrite((replica, 1));
        return () => _events.Writer.TryWrite((replica, -1));
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        foreach (var replica in file.Read().Where(replica => replica.Processes.Node == self)) _watches[replica] = new Watch(time);
        try
        {
            while (true)
            {
                if (ReadEvents()) file.Save(_watches.Keys);
                var absent = _watches.Where(static each => each.Value.Sessions == 0).ToList();
                var count = _watches.Count;
                await ReviewAsync(absent, cancellationToken);
                if (_watches.Count != count) file.Save(_watches.Keys);
                if (absent.Count > 0) await Task.Delay(ScanInterval, time, cancellationToken);
                else await _events.Reader.WaitToReadAsync(cancellationToken);
            }
        }
        catch (Exception stopping) when (stopping is OperationCanceledException or RpcException)
        {
            // The daemon or its ring thread is stopping.
        }
    }

    /// <summary>Returns whether a replica was added.</summary>
    private bool ReadEvents()
    {
        var count = _watches.Count;
        while (_events.Reader.TryRead(out var change))
        {
            if (_watches.TryGetValue(change.Replica, out var watch))
                _watches[change.Replica] = new Watch(time) { Sessions = Math.Max(0, watch.Sessions + change.Sessions) };
            else if (change.Sessions > 0 && _watches.Count < WatchedMax) _watches[change.Replica] = new Watch(time) { Sessions = 1 };
        }
        return _watches.Count != count;
    }

    private async Task ReviewAsync(List<KeyValuePair<WatchedReplica, Watch>> absent, CancellationToken cancellationToken)
    {
        foreach (var (replica, watch) in absent)
        {
            var (hasExited, absentFor) = (replica.Processes.HaveExited, time.GetElapsedTime(watch.Since));

            // A replica that has parked its copy must stay listed, also if this node loses its file (P2).
            if (parked.Pending.Any(each => ReplicaNames.GetLabel(each.Replica) == replica.Label)) continue;
            if (parked.Files.Any(each => ReplicaNames.GetLabel(each.Replica) == replica.Label) && _watches.Remove(replica)) continue;
            if (absentFor < (hasExited ? watch.NextReading : Memory)) continue;
            var read = await request(new CheckpointRequest(CheckpointAction.Get, replica.Name), cancellationToken);
            if (read.Outcome != CheckpointOutcome.Done) return;
            if (read.Entries is [var stored] && ReplicaRecord.TryParse(stored.Value, stored.MayBeStale) is { } record
                && replica.FindIn(record) is { } entry)
            {
                if (hasExited) await RemoveAsync(stored, record, entry, cancellationToken);
                else _watches[replica] = new Watch(time);
            }
            else if (absentFor >= Memory) _watches.Remove(replica);
            else watch.NextReading = 2 * absentFor;
        }
    }

    // After a conflict or a failure, the next scan reads the record again.
    private async Task RemoveAsync(CheckpointEntry stored, ReplicaRecord record, ReplicaEntry entry, CancellationToken cancellationToken)
    {
        if ((await request(CreateRemoval(stored, record, entry.Id), cancellationToken)).Outcome != CheckpointOutcome.Done) return;
        var (state, process) = (ReplicaNames.GetShortName(stored.Name), Printable.Escape(entry.Process.ToString()));
        Log.ReplicaExited(logger, process, state);
    }

    private sealed class Watch(TimeProvider time)
    {
        public int Sessions { get; init; }

        public long Since { get; } = time.GetTimestamp();

        public TimeSpan NextReading { get; set; }
    }
}
