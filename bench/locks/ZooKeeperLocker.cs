using System.Diagnostics;

namespace Membership.Bench.Locks;

/// <summary>
/// A client that implements ZooKeeper's standard lock recipe. Each contender creates a sequential znode under the lock's name. The lowest
/// holds the lock, and the others wait for their predecessor's deletion.
/// </summary>
internal sealed class ZooKeeperLocker(int port) : ILocker
{
    private readonly ZooKeeperSession _session = new();
    private readonly HashSet<string> _knownLockNames = [];

    public async Task<TimeSpan> AcquireAndReleaseAsync(string name, CancellationToken cancellationToken)
    {
        if (_knownLockNames.Count == 0) await _session.OpenAsync(port, cancellationToken);
        if (_knownLockNames.Add(name)) await _session.CreateAsync($"/{name}", ZooKeeperSession.Persistent, cancellationToken);
        var began = Stopwatch.GetTimestamp();
        var ownPath = await _session.CreateAsync($"/{name}/", ZooKeeperSession.EphemeralSequential, cancellationToken);
        while (await FindPredecessorAsync(name, ownPath, cancellationToken) is { } predecessor)
        {
            if (await _session.ExistsAsync(predecessor, cancellationToken))
                await _session.WaitForWatchAsync(predecessor, cancellationToken);
        }

        var acquireTime = Stopwatch.GetElapsedTime(began);
        await _session.DeleteAsync(ownPath, CancellationToken.None);
        return acquireTime;
    }

    public ValueTask DisposeAsync() => _session.DisposeAsync();

    /// <summary>
    /// Returns the znode that immediately precedes this client's znode, or null if there is none and the client holds the lock.
    /// </summary>
    private async Task<string?> FindPredecessorAsync(string name, string ownPath, CancellationToken cancellationToken)
    {
        var all = (await _session.GetChildrenAsync($"/{name}", cancellationToken)).Select(child => $"/{name}/{child}");
        return all.Where(other => string.CompareOrdinal(other, ownPath) < 0).Max(StringComparer.Ordinal);
    }
}
