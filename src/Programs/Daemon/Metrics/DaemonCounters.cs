using System.Collections.Concurrent;
using Membership.Links;

namespace Membership.Daemon.Metrics;

/// <summary>Holds the daemon's counters that are updated outside the ring thread. Thread-safe.</summary>
internal sealed class DaemonCounters(TimeProvider time)
{
    /// <summary>
    /// The maximum number of (method, role) pairs for which denied calls are counted separately. Further methods share one counter per
    /// role.
    /// </summary>
    public const int DeniedLabelPairsMax = 256;

    private readonly ConcurrentDictionary<(string Rpc, string Role), long> _deniedCallCounts = new();
    private IReadOnlyList<(int, bool)> _keys = [];
    private long _droppedAuditLineCount;
    private long _diskErrorCount;
    private long _lastDiskErrorAt;

    /// <summary>The statistics of gRPC calls from clients.</summary>
    public CallMetrics Calls { get; } = new(time);

    /// <summary>The ids of the loaded cluster keys, and whether each is the active key.</summary>
    public IReadOnlyList<(int Id, bool IsActive)> Keys => Volatile.Read(ref _keys);

    /// <summary>Replaces the list of loaded cluster keys.</summary>
    public void SetKeys(IReadOnlyList<ClusterKey> keys) =>
        Volatile.Write(ref _keys, [.. keys.Where(static key => !key.IsRetired).Select(key => ((int)key.Id, key.Active))]);

    /// <summary>Counts a call that was denied because the caller lacks the required role.</summary>
    public void RecordDeniedCall(string rpc, string role)
    {
        var key = _deniedCallCounts.Count < DeniedLabelPairsMax || _deniedCallCounts.ContainsKey((rpc, role)) ? (rpc, role) : ("", role);
        _deniedCallCounts.AddOrUpdate(key, 1, static (_, count) => count + 1);
    }

    /// <summary>Adds to the number of dropped audit log lines.</summary>
    public void RecordDroppedAuditLines(long lines) => Interlocked.Add(ref _droppedAuditLineCount, lines);

    /// <summary>Records a failed write to the state directory.</summary>
    public void RecordDiskError()
    {
        Interlocked.Increment(ref _diskErrorCount);
        Volatile.Write(ref _lastDiskErrorAt, Now);
    }

    /// <summary>Returns a snapshot of all counters, together with the given client stream statistics.</summary>
    public DaemonCountersSnapshot TakeSnapshot(ClientStreamStats clients) => new(
        clients,
        [.. _deniedCallCounts.OrderBy(pair => pair.Key).Select(pair => (pair.Key.Rpc, pair.Key.Role, pair.Value))],
        Interlocked.Read(ref _droppedAuditLineCount), Interlocked.Read(ref _diskErrorCount), ElapsedSince(ref _lastDiskErrorAt),
        Calls.TakeSnapshot());

    // A stored timestamp of 0 means "never", so a real timestamp is at least 1.
    private long Now => Math.Max(1, time.GetTimestamp());

    private TimeSpan? ElapsedSince(ref long at) => Volatile.Read(ref at) is var then and not 0 ? time.GetElapsedTime(then) : null;
}

/// <summary>A snapshot of the values in <see cref="DaemonCounters"/>.</summary>
internal sealed record DaemonCountersSnapshot(
    ClientStreamStats Streams,
    IReadOnlyList<(string Rpc, string Role, long Count)> Denied,
    long AuditDropped,
    long DiskErrors,
    TimeSpan? SinceDiskError,
    CallMetricsSnapshot Calls);

/// <summary>Current values that modules of the daemon contribute to a <see cref="ProcessMetricsSnapshot"/>.</summary>
/// <param name="Clients">The statistics of the client streams.</param>
/// <param name="CertificateTimeToExpiry">The time until the TLS certificate for remote clients expires, or null if there is none.</param>
/// <param name="WitnessGranted">Whether the witness grants its votes to this node, or null if no witness is configured.</param>
internal readonly record struct DaemonGauges(ClientStreamStats Clients, TimeSpan? CertificateTimeToExpiry, bool? WitnessGranted);

/// <summary>Statistics about the client streams of this daemon.</summary>
/// <param name="Connected">The number of open client streams.</param>
/// <param name="QueuedBytes">Bytes of group events that have not been sent to sessions yet.</param>
/// <param name="Closed">
/// The number of streams that either end closed since the daemon started, excluding slow clients that the daemon disconnected.
/// </param>
/// <param name="DisconnectedAsSlow">
/// The number of streams that the daemon disconnected since it started because the client did not read them.
/// </param>
/// <param name="SinceSlowDisconnect">The time since a slow client was last disconnected, or null if none was.</param>
internal readonly record struct ClientStreamStats(
    int Connected, long QueuedBytes, long Closed, long DisconnectedAsSlow, TimeSpan? SinceSlowDisconnect);
