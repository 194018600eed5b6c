using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>The lease that a lock session has chosen, in addition to the ordinary one. Guarded by the session's lock.</summary>
internal sealed class ChosenLeaseTerms(MembershipClientOptions options)
{
    /// <summary>How long a grant waits for the chosen lease, before it is used under the ordinary one.</summary>
    public static readonly TimeSpan CoverageTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The renewal interval during that wait.</summary>
    public static readonly TimeSpan CoveragePollInterval = TimeSpan.FromMilliseconds(3);

    /// <summary>The time between the loss signal and the early end of the lease, for work that is slow to stop.</summary>
    private static readonly TimeSpan GiveUpDelay = TimeSpan.FromSeconds(1);

    /// <summary>The real time by which a silent daemon can delay <see cref="EndAtAllDaemonsAsync"/>.</summary>
    private static readonly TimeSpan EndTimeout = TimeSpan.FromSeconds(1);

    private long _startedAt;
    private TimeSpan _duration;
    private bool _isDiscarded;
    private string? _lastWarning;

    /// <summary>The name under which the locks can be reclaimed, or null before the first renewal.</summary>
    public string? Name { get; private set; }

    /// <summary>The time for which the lease covers all locks in use. Not positive if it does not.</summary>
    public TimeSpan Remaining => Name is null || _isDiscarded ? TimeSpan.Zero : Unexpired;

    public bool IsValid => Remaining > TimeSpan.Zero;

    public bool IsFresh => IsValid && Remaining > _duration / 2;

    /// <summary>Whether the cluster may still reserve locks under this lease.</summary>
    public bool MayBlockOthers => Name is not null && Unexpired > TimeSpan.Zero;

    private TimeSpan Unexpired => _duration - options.TimeProvider.GetElapsedTime(_startedAt);

    /// <summary>Handles the answer to a renewal. Returns true if the lease now covers all grants that arrived before it.</summary>
    public bool Renew(LockTime time)
    {
        if (time.ChosenLeaseLack.Length > 0) WarnOfLack(time.ChosenLeaseLack);
        if (time.ChosenLease.Length > 0) Name = time.ChosenLease;
        if (time.ChosenRunMs == 0) return false;
        (_startedAt, _duration, _isDiscarded, _lastWarning) = ((long)time.Sent, TimeSpan.FromMilliseconds(time.ChosenRunMs), false, null);
        return true;
    }

    /// <summary>Stops relying on the lease until its next renewal, because a lock that it does not cover is about to be used.</summary>
    public void Discard() => _isDiscarded = true;

    public void WarnOfLack(string reason)
    {
        if (reason == _lastWarning) return;
        _lastWarning = reason;
        options.RaiseWarning($"The chosen lock lease is not renewed, so the ordinary lease applies: {reason}.");
    }

    /// <summary>Frees the locks of a session that has lost them before the lease's end, once its loss callbacks have finished.</summary>
    public async Task GiveUpAsync(Task lossCallbacks, LockDaemons daemons)
    {
        await lossCallbacks.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.Delay(GiveUpDelay, options.TimeProvider).ConfigureAwait(false);
        await EndAsync(daemons, daemons.CurrentIndex, options.CallTimeout, options.TimeProvider).ConfigureAwait(false);
    }

    /// <summary>Ends the lease of a closed session, whose daemon may have failed before it could tell the cluster.</summary>
    public Task EndAtAllDaemonsAsync(LockDaemons daemons) =>
        Task.WhenAll(Enumerable.Range(0, daemons.Count).Select(index => EndAsync(daemons, index, EndTimeout, TimeProvider.System)));

    private async Task EndAsync(LockDaemons daemons, int index, TimeSpan timeout, TimeProvider time)
    {
        try
        {
            using var limit = new CancellationTokenSource(timeout, time);
            await daemons.GetService(index)
                .EndLeaseAsync(new EndLeaseRequest { Lease = Name }, cancellationToken: limit.Token)
                .ConfigureAwait(false);
        }
        catch (Exception unreachable) when (unreachable is RpcException or OperationCanceledException or ObjectDisposedException)
        {
            // The lease ends by itself.
        }
    }
}
