using Membership.AspNetCore.Messaging;

namespace Membership.AspNetCore.Hybrid;

/// <summary>
/// Permits reads from the local cache. An instance that is frozen, or whose daemon is, has not noticed its gap yet. So the instance sends
/// a probe: once it has processed the probe, it has processed every invalidation that was acknowledged before it sent it.
/// </summary>
/// <remarks>Only reads renew the lease, so an idle instance sends nothing.</remarks>
internal sealed class LocalCacheLease(InstanceGroup group)
{
    /// <summary>The lease's length, counted from the sending of the probe. It bounds the staleness of any read.</summary>
    public static readonly TimeSpan Duration = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan RenewalAge = Duration / 2;

    private volatile Probe? _confirmed;
    private Probe? _outstanding;

    /// <summary>Returns whether the lease is valid, and renews it in the background when it is half over.</summary>
    public bool Check()
    {
        if (!group.IsAvailable) return false;
        var age = _confirmed is { } confirmed ? group.Time.GetElapsedTime(confirmed.SentAt) : Duration;
        if (age >= RenewalAge) Renew();
        return age < Duration;
    }

    /// <summary>Returns whether the lease is valid, after waiting for a probe that can still renew it.</summary>
    public async ValueTask<bool> AcquireAsync(CancellationToken cancellationToken)
    {
        if (Check()) return true;
        if (group.IsAvailable && Volatile.Read(ref _outstanding) is { } probe
            && Duration - group.Time.GetElapsedTime(probe.SentAt) is { Ticks: > 0 } remaining)
        {
            await probe.Task.WaitAsync(remaining, group.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }
        return Check();
    }

    private void Renew()
    {
        if (Volatile.Read(ref _outstanding) is not null) return;
        var probe = new Probe(group.Time.GetTimestamp());
        if (Interlocked.CompareExchange(ref _outstanding, probe, null) is null) _ = SendAsync(probe);
    }

    private async Task SendAsync(Probe probe)
    {
        var delivery = group.ProbeAsync();
        // The group counts a failure, and the lease expires.
        await delivery.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (delivery.IsCompletedSuccessfully) _confirmed = probe;
        Volatile.Write(ref _outstanding, null);
        probe.SetResult();
    }

    private sealed class Probe(long sentAt) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long SentAt => sentAt;
    }
}
