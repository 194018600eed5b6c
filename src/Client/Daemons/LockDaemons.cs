using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>The daemons that can host a client's lock session, and the one that its next call goes to.</summary>
/// <param name="daemons">A channel to each daemon.</param>
/// <param name="fastPath">The only daemon's fast-path address, or null.</param>
/// <param name="startMonitoring">Makes the <see cref="DaemonSelector"/> check the daemons in use.</param>
/// <param name="check">Checks one daemon at once, and leaves it if there is a better one.</param>
internal sealed class LockDaemons(
    IReadOnlyList<CallInvoker> daemons, FastPathAddress? fastPath, Action startMonitoring, Func<int, Task> check)
{
    private volatile LockSession? _session;
    private int _currentIndex;

    public FastPathAddress? FastPathAddress => fastPath;

    public int Count => daemons.Count;

    public int CurrentIndex => Volatile.Read(ref _currentIndex);

    public LockService.LockServiceClient GetService(int daemon) => new(daemons[daemon]);

    /// <summary>Registers the client's latest session, so that it leaves a bad daemon.</summary>
    public void Monitor(LockSession session)
    {
        _session = session;
        if (Count > 1) startMonitoring();
    }

    public int[] GetDaemonsInUse() => _session is { HasEnded: false } session ? [CurrentIndex, session.DaemonIndex] : [CurrentIndex];

    /// <summary>Checks a daemon without waiting for the next probe. Returns true if the client now uses another.</summary>
    public async Task<bool> TryLeaveAsync(int daemon, CancellationToken cancellationToken)
    {
        if (Count > 1) await check(daemon).WaitAsync(cancellationToken).ConfigureAwait(false);
        return CurrentIndex != daemon;
    }

    public void Leave(int daemon, int better)
    {
        Interlocked.CompareExchange(ref _currentIndex, better, daemon);
        _session?.LeaveDaemon(daemon, better);
    }

    /// <summary>Advances past a daemon that failed. Concurrent calls for the same daemon advance by only one.</summary>
    public void SkipFailed(int daemon) => Interlocked.CompareExchange(ref _currentIndex, (daemon + 1) % Count, daemon);

    /// <summary>Selects the given daemon, or else the next in the list.</summary>
    public void SelectNext(int? preferred = null) => Volatile.Write(ref _currentIndex, preferred ?? ((CurrentIndex + 1) % Count));

    /// <summary>Connects to the next daemon and makes the slow first call in advance, because a migration has little time.</summary>
    public async Task WarmUpNextAsync()
    {
        if (Count == 1) return;
        try
        {
            using var call = ClientTelemetry.StartOutsideTrace(() => GetService((CurrentIndex + 1) % Count).Hold());
            await call.RequestStream.WriteAsync(new HoldRequest { Close = new LockClose() }).ConfigureAwait(false);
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
}
