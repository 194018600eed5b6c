using System.Diagnostics;
using Membership.Client;

namespace Membership.Bench.Locks;

/// <summary>A client of Membership's locks. Lock caching is disabled, so every acquisition goes through the cluster.</summary>
internal sealed class MembershipLocker(string socket, TimeSpan? lease = null) : ILocker
{
    private readonly MembershipClient _client = MembershipClient.Create(
        new MembershipClientOptions { Endpoint = socket, KeepsLocks = false, LockLease = lease });

    public async Task<TimeSpan> AcquireAndReleaseAsync(string name, CancellationToken cancellationToken)
    {
        var began = Stopwatch.GetTimestamp();
        await using var held = await _client.Locks.AcquireAsync(name, cancellationToken);
        return Stopwatch.GetElapsedTime(began);
    }

    public ValueTask DisposeAsync() => _client.DisposeAsync();
}
