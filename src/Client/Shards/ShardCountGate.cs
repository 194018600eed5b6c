using Membership.V1;

namespace Membership.Client;

/// <summary>Keeps an instance waiting until the instances with another shard count are gone.</summary>
/// <remarks>
/// An instance that loses its lease vanishes like one that has stopped, but returns. It therefore counts as gone only if it has announced
/// that it leaves, or after <see cref="AbsenceMax"/>. The waiting instance holds no lock of its own, so it never becomes the oldest.
/// </remarks>
internal sealed class ShardCountGate(ShardLayout layout, LockClient locks)
{
    public static readonly TimeSpan AbsenceMax = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private readonly Dictionary<string, Other> _others = [];

    /// <summary>Returns when no instance with another count is expected back, or when the token is canceled.</summary>
    public async Task WaitAsync(Func<TimeSpan, CancellationToken, Task> pause, CancellationToken cancellationToken)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        try
        {
            while (!cancellationToken.IsCancellationRequested)
            {
                if (await TryListAsync(cancellationToken).ConfigureAwait(false) is { } list && ShardLayout.IsCurrent(list))
                {
                    Update(list, ended.Token);
                    if (_others.Count == 0) return;
                }
                else
                {
                    foreach (var other in _others.Values) other.Absence = TimeSpan.Zero;
                }

                await pause(PollInterval, cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await Task.WhenAll(_others.Values.Select(static other => other.HasLeft)).ConfigureAwait(false);
        }
    }

    private void Update(ListLocksResponse list, CancellationToken cancellationToken)
    {
        // Counting polls, and not time, leaves out the time for which this process was frozen.
        foreach (var other in _others.Values) other.Absence += PollInterval;
        foreach (var instance in layout.ListInstancesOfOtherCounts(list))
        {
            if (_others.TryGetValue(instance.Name, out var known) && !known.HasLeft.IsCompleted) known.Absence = TimeSpan.Zero;
            else _others[instance.Name] = new Other(AwaitReleaseAsync(instance, cancellationToken));
        }

        foreach (var (name, other) in _others)
        {
            if (other.Absence == TimeSpan.Zero || !other.HasLeft.IsCompleted) continue;
            if (other.HasLeft is { IsCompletedSuccessfully: true, Result: true } || other.Absence > AbsenceMax) _others.Remove(name);
        }
    }

    /// <summary>Queues for an instance's lock, because only the next holder is sure to see its last value.</summary>
    /// <returns>Whether the instance has announced that it leaves.</returns>
    private async Task<bool> AwaitReleaseAsync(LockStatus instance, CancellationToken cancellationToken)
    {
        if (ShardLayout.HasAnnounced(instance, ShardAvailability.Leaving)) return true;
        try
        {
            var held = await locks.AcquireAsCandidateAsync(instance.Name, LockMode.ProtectedRead, cancellationToken).ConfigureAwait(false);
            var value = held.Value;
            held.Release();   // The lock protects no work, so its loss does not matter.
            return ServiceNames.DecodeValue(instance.Holders[0].Token, value.Span) == ShardAvailability.Leaving;
        }
        catch (Exception failure) when (failure is MembershipException or OperationCanceledException)
        {
            return false;   // The next poll queues again if the instance is still there.
        }
    }

    private async Task<ListLocksResponse?> TryListAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await locks.ListPrefixAsync(layout.InstancePrefix, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is MembershipException or OperationCanceledException)
        {
            return null;   // The others may be there.
        }
    }

    private sealed record Other(Task<bool> HasLeft)
    {
        public TimeSpan Absence { get; set; }
    }
}
