using Grpc.Net.Client;
using Membership.V1;

namespace Membership.Client;

/// <summary>The daemons that can host a client's lock session, and the one currently selected.</summary>
internal sealed class LockDaemonSelector : IDisposable
{
    private readonly IReadOnlyList<Lazy<GrpcChannel>> _channels;
    private readonly LockService.LockServiceClient? _singleService;
    private int _currentIndex;

    /// <summary>Uses a single daemon, over the same channel as all other calls.</summary>
    /// <param name="only">The daemon's lock service.</param>
    /// <param name="fastPath">The daemon's fast-path address, or null if it has none.</param>
    public LockDaemonSelector(LockService.LockServiceClient only, FastPathAddress? fastPath) =>
        (_singleService, _channels, FastPathAddress) = (only, [], fastPath);

    /// <summary>
    /// Uses several daemons with one connection each, so that a session can migrate from a daemon that is still responding.
    /// </summary>
    public LockDaemonSelector(IEnumerable<Endpoint> endpoints, MembershipClientOptions options) =>
        _channels = [.. endpoints.Select(endpoint => new Lazy<GrpcChannel>(() => endpoint.OpenChannel(options)))];

    /// <summary>The address that sessions use when the daemon offers the fast path, or null if there is none.</summary>
    public FastPathAddress? FastPathAddress { get; }

    /// <summary>The number of daemons.</summary>
    public int Count => _singleService is null ? _channels.Count : 1;

    /// <summary>The daemon on which the next session opens.</summary>
    public LockService.LockServiceClient CurrentService => _singleService ?? GetService(_currentIndex);

    /// <summary>The index of the currently selected daemon.</summary>
    public int CurrentIndex => _currentIndex;

    /// <summary>Advances past a daemon that failed. Concurrent calls for the same daemon advance by only one.</summary>
    public void SkipFailed(int daemon) =>
        Interlocked.CompareExchange(ref _currentIndex, (daemon + 1) % Math.Max(_channels.Count, 1), daemon);

    /// <summary>Selects the next daemon.</summary>
    public void SelectNext() => _currentIndex = (_currentIndex + 1) % Math.Max(_channels.Count, 1);

    /// <summary>Connects to the next daemon and makes the slow first call in advance, because a migration has little time.</summary>
    public async Task WarmUpNextAsync()
    {
        if (Count == 1) return;
        try
        {
            using var call = GetService((_currentIndex + 1) % _channels.Count).Hold(cancellationToken: CancellationToken.None);
            await call.RequestStream.CompleteAsync().ConfigureAwait(false);
            while (await call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                // The daemon sends nothing relevant to a session without locks.
            }
        }
        catch (Exception unreachable) when (CallTermination.IsIndicatedBy(unreachable))
        {
            // The warm-up is best effort. The daemon may be reachable when it is needed.
        }
    }

    private LockService.LockServiceClient GetService(int daemon) => new(_channels[daemon].Value);

    public void Dispose()
    {
        foreach (var channel in _channels.Where(static channel => channel.IsValueCreated)) channel.Value.Dispose();
    }
}
