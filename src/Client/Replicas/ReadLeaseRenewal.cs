namespace Membership.Client.Replicas;

/// <summary>Renews the read lease of a cache by reading its checkpoint, for as long as the cache is being read (F2).</summary>
internal sealed class ReadLeaseRenewal(ReplicaDriver driver, ReplicaCheckpoint checkpoint, FreshReads reads, TimeProvider time)
{
    private const int RenewalsPerLease = 3;

    /// <summary>About a minute.</summary>
    private const int IdleRenewalsMax = 360;

    private volatile bool _wasRead;

    /// <summary>Waits until the local copy has every write to a key that was acknowledged before the call.</summary>
    public ValueTask WaitUntilFreshAsync(int key, CancellationToken cancellationToken)
    {
        if (!_wasRead) _wasRead = true;   // Readers on many processors share this field.
        return reads.IsFresh(key, time.GetTimestamp()) ? default : new ValueTask(WaitAsync(key, cancellationToken));
    }

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        for (int idle = IdleRenewalsMax; ; idle++)
        {
            bool isWanted = idle < IdleRenewalsMax;
            await driver.WhenAsync(() => (isWanted || _wasRead) && driver.Core is { IsOnline: true, IsListed: true }, cancellationToken)
                .ConfigureAwait(false);
            if (_wasRead) (_wasRead, idle) = (false, 0);
            long startedAt = time.GetTimestamp();
            if (await checkpoint.TryReadAsync(cancellationToken).ConfigureAwait(false) is { } record)
            {
                long end = startedAt + (long)(ReplicaLimits.ReadLease.TotalSeconds * time.TimestampFrequency);
                driver.Feed(
                    core =>
                    {
                        if (core.OnLeaseRead(record)) reads.OnLease(end);
                    },
                    cancellationToken);
            }
            var pause = (ReplicaLimits.ReadLease / RenewalsPerLease) - time.GetElapsedTime(startedAt);
            if (pause > TimeSpan.Zero) await Task.Delay(pause, time, cancellationToken).ConfigureAwait(false);
        }
    }

    private Task WaitAsync(int key, CancellationToken cancellationToken)
    {
        var isFresh = reads.BeginRead(key);
        var waiting = driver.WhenAsync(
            () =>
            {
                _wasRead = true;
                return isFresh(time.GetTimestamp());
            },
            cancellationToken);
        if (!waiting.IsCompleted) driver.Resume(inline: false);   // This wakes an idle renewal.
        return waiting;
    }
}
