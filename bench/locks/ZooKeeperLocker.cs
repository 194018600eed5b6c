using System.Diagnostics;

namespace Membership.Bench.Locks;

/// <summary>A client that implements ZooKeeper's standard lock recipe. Each contender creates a sequential znode under the lock's name. The lowest holds the lock, and the others wait for their predecessor's deletion.</summary>
internal sealed class ZooKeeperLocker(int port) : ILocker
{
    private readonly ZooKeeperSession _session = new();
    private readonly HashSet<string> _names = [];

    public async Task<TimeSpan> PairAsync(string name, CancellationToken cancellationToken)
    {
        if (_names.Count == 0) await _session.OpenAsync(port, cancellationToken);
        if (_names.Add(name)) await _session.CreateAsync($"/{name}", ZooKeeperSession.Lasting, cancellationToken);
        var began = Stopwatch.GetTimestamp();
        var own = await _session.CreateAsync($"/{name}/", ZooKeeperSession.OfSessionAndNumbered, cancellationToken);
        while (await BeforeAsync(name, own, cancellationToken) is { } before)
        {
            if (await _session.ExistsAsync(before, cancellationToken)) await _session.ChangedAsync(before, cancellationToken);
        }

        var lasted = Stopwatch.GetElapsedTime(began);
        await _session.DeleteAsync(own, CancellationToken.None);
        return lasted;
    }

    public ValueTask DisposeAsync() => _session.DisposeAsync();

    /// <summary>Returns the znode that immediately precedes this client's znode, or null if there is none and the client holds the lock.</summary>
    private async Task<string?> BeforeAsync(string name, string own, CancellationToken cancellationToken)
    {
        var all = (await _session.ChildrenAsync($"/{name}", cancellationToken)).Select(child => $"/{name}/{child}");
        return all.Where(other => string.CompareOrdinal(other, own) < 0).Max(StringComparer.Ordinal);
    }
}
