using System.Runtime.CompilerServices;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Grpc;

namespace Membership.Client;

/// <summary>Owns a client's connections, and moves them as <see cref="DaemonChoice"/> decides. Thread-safe.</summary>
/// <remarks>
/// With several daemons, queries, watches and groups share a channel that connects to the chosen one. Probes and locks use a channel to
/// each daemon, so they never wait behind messages. A lock holder also moves on its own when half its lease has passed, which is too
/// little reason to interrupt the groups. Like gRPC deadlines, probes use the system's clock.
/// </remarks>
internal sealed class DaemonSelector : IDisposable
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private readonly IReadOnlyList<Endpoint> _endpoints = [];
    private readonly List<GrpcChannel> _channels = [];
    private readonly DaemonChoice? _choice;
    private readonly ConditionalWeakTable<Stream, Endpoint> _connections = [];   // Weak, because the channel closes them without notice.
    private TaskCompletionSource _silence = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile int _current;
    private volatile bool _isDisposed;
    private int _isMonitoring;

    /// <summary>Uses one daemon over a transport that the caller owns. It is never probed.</summary>
    /// <param name="calls">The transport.</param>
    /// <param name="providerCalls">The transport of <see cref="ProviderLocks"/>, or null for none.</param>
    public DaemonSelector(CallInvoker calls, CallInvoker? providerCalls = null)
    {
        (Calls, Locks) = (calls, CreateLockDaemons([calls]));
        if (providerCalls is not null) ProviderLocks = CreateLockDaemons([providerCalls]);
    }

    public DaemonSelector(MembershipClientOptions options)
    {
        _endpoints = Endpoint.Parse(options.Endpoint);
        _channels = [.. _endpoints.Select(endpoint => endpoint.OpenChannel(options))];
        CallInvoker[] daemons = [.. _channels.Select(static channel => channel.CreateCallInvoker())];
        _choice = new DaemonChoice(
            daemons.Length, daemon => DaemonProbe.ProbeAsync(daemons[daemon], awaitsLease: daemons.Length == 1), TimeProvider.System);
        if (_endpoints is [var only]) FastPathAddress = FastPathAddress.FromEndpoint(only, options);
        else
        {
            // The scheme is that of the connections. The host is never resolved.
            var address = _endpoints.All(static endpoint => endpoint.RequiresTls) ? "https://localhost" : "http://localhost";
            _channels.Add(ClientChannel.Open(address, token => ConnectAsync(options, token), Endpoint.MaxReceiveBytes));
        }

        (Calls, Locks) = (_channels[^1].CreateCallInvoker(), CreateLockDaemons(daemons));
        if (options.LockLease is null) ProviderLocks = CreateLockDaemons(daemons);
    }

    /// <summary>Makes calls to the chosen daemon. They fail with UNAVAILABLE when the client leaves it.</summary>
    public CallInvoker Calls { get; }

    public LockDaemons Locks { get; }

    /// <summary>The daemons for the session of <see cref="MembershipClient.ProviderLocks"/>, or null if that needs none.</summary>
    public LockDaemons? ProviderLocks { get; }

    /// <summary>The address of the only daemon's fast path, or null.</summary>
    public FastPathAddress? FastPathAddress { get; }

    /// <summary>Completes the next time that no daemon responds. The connections stay open, because there is no better one.</summary>
    public Task WaitForSilenceAsync()
    {
        StartMonitoring();
        return Volatile.Read(ref _silence).Task;
    }

    public void Dispose()
    {
        _isDisposed = true;
        foreach (var channel in _channels) channel.Dispose();
    }

    private LockDaemons CreateLockDaemons(CallInvoker[] daemons) => new(daemons, FastPathAddress, StartMonitoring, CheckAsync);

    private void StartMonitoring()
    {
        if (_choice is null || Interlocked.Exchange(ref _isMonitoring, 1) != 0) return;
        var selector = new WeakReference<DaemonSelector>(this);   // A client that was dropped without disposal must stop probing.
        _ = BackgroundWork.Start(() => MonitorAsync(selector));
    }

    private static async Task MonitorAsync(WeakReference<DaemonSelector> selector)
    {
        while (true)
        {
            await Task.Delay(ProbeInterval, TimeProvider.System).ConfigureAwait(false);
            if (CheckDaemonsInUse(selector) is not { } checking) return;
            await checking.ConfigureAwait(false);
        }
    }

    private static Task? CheckDaemonsInUse(WeakReference<DaemonSelector> selector) =>
        selector.TryGetTarget(out var live) && !live._isDisposed
            ? Task.WhenAll(live.GetDaemonsInUse().Distinct().Select(live.CheckAsync))
            : null;

    private int[] GetDaemonsInUse() => [.. Locks.GetDaemonsInUse(), .. ProviderLocks?.GetDaemonsInUse() ?? [], _current];

    private async Task CheckAsync(int daemon)
    {
        var chosen = await _choice!.ChooseAsync(daemon).ConfigureAwait(false);   // Only a selector with endpoints checks them.
        if (_isDisposed || chosen == daemon) return;
        if (chosen is { } better)
        {
            MoveCalls(daemon, better);
            Locks.Leave(daemon, better);
            ProviderLocks?.Leave(daemon, better);
        }
        else Interlocked.Exchange(ref _silence, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    private void MoveCalls(int from, int to)
    {
        Stream[] left;
        lock (_gate)
        {
            if (_current != from) return;
            (_current, left) = (to, [.. _connections.Select(static connection => connection.Key)]);
            _connections.Clear();
        }

        foreach (var connection in left) connection.Dispose();
    }

    private async Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken)
    {
        StartMonitoring();
        await CheckAsync(_current).WaitAsync(cancellationToken).ConfigureAwait(false);
        for (var attempt = 1; ; attempt++)
        {
            var daemon = _current;
            try
            {
                var connection = await _endpoints[daemon].ConnectAsync(options, cancellationToken).ConfigureAwait(false);
                lock (_gate)
                {
                    if (daemon == _current && _connections.TryAdd(connection, _endpoints[daemon])) return connection;
                }

                await connection.DisposeAsync().ConfigureAwait(false);
            }
            catch (Exception) when (attempt < _endpoints.Count && !cancellationToken.IsCancellationRequested)
            {
                MoveCalls(daemon, (daemon + 1) % _endpoints.Count);   // Only the last endpoint's error is thrown.
            }
        }
    }
}
