using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Daemon.Views;

namespace Membership.Daemon.Telemetry;

/// <summary>Produces telemetry snapshots by querying the ring thread with a short timeout.</summary>
internal sealed class TelemetrySource(
    DaemonIdentity identity,
    RingSnapshotSource<RingTelemetrySnapshot> ring,
    Func<ProcessMetricsSnapshot> process,
    Func<CancellationToken, Task<IReadOnlyList<V1.Problem>>> getProblems)
{
    private TelemetrySnapshot? _last;

    /// <summary>The most recent snapshot, regardless of its age, or null if none has been taken yet.</summary>
    public TelemetrySnapshot? LastSnapshot => Volatile.Read(ref _last);

    /// <summary>Takes a snapshot. Returns null if the ring thread has never responded, or stopped before its first response.</summary>
    public async Task<TelemetrySnapshot?> TakeSnapshotAsync(CancellationToken cancellationToken)
    {
        // Run both queries concurrently, because each may wait for the ring thread.
        var problemsTask = GetProblemsAsync(cancellationToken);
        var (sample, isFresh) = await QueryRingAsync(cancellationToken);
        var problems = await problemsTask;
        if (sample is null) return null;
        var snapshot = new TelemetrySnapshot(identity, sample, isFresh, process()) { Problems = problems };
        Volatile.Write(ref _last, snapshot);
        return snapshot;
    }

    private async Task<IReadOnlyList<V1.Problem>> GetProblemsAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await getProblems(cancellationToken);
        }
        catch (RingStoppedException)
        {
            return LastSnapshot?.Problems ?? [];
        }
    }

    private async Task<(RingTelemetrySnapshot? Sample, bool IsFresh)> QueryRingAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await ring.GetAsync(cancellationToken);
        }
        catch (RingStoppedException)
        {
            return (LastSnapshot?.Ring, false);   // The daemon is shutting down. Serve the last known values until it exits.
        }
    }
}
