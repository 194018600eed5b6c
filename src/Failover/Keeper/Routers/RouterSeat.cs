namespace Membership.Keeper.Routers;

/// <summary>One virtual IP's part in its router. For an address without a router, every wait ends at once.</summary>
/// <param name="announce">Announces the address again. Must not block.</param>
/// <param name="onYield">Ends the resource without a failure. Must not block.</param>
internal sealed class RouterSeat(VirtualRouters routers, string name, Func<bool> hasLease, Action announce, Action onYield)
{
    private static readonly TimeSpan RecheckInterval = TimeSpan.FromSeconds(1);

    public string Name => name;

    public bool HasLease => hasLease();

    public bool HasRouter => routers.Find(name) is not null;

    /// <summary>Whether the address was given up for another router.</summary>
    public bool HasYielded { get; private set; }

    /// <summary>Whether another router is taking over. This node must then neither announce nor defend the address.</summary>
    public bool IsYielding => HasYielded || Query(static election => election.Phase >= RouterPhase.Yielding);

    /// <inheritdoc cref="RouterElection.IsDisplacing"/>
    public bool IsDisplacing => Query(election => election.IsDisplacing(routers.Now));

    /// <summary>Waits until the cluster may take the address.</summary>
    /// <param name="checkLink">Throws if the link is lost, so that a node that can hear the master becomes the backup.</param>
    /// <param name="onBackup">Called with the reason while a router outside the cluster is the master.</param>
    /// <exception cref="ResourceException">This node cannot listen for the other routers.</exception>
    public async Task WaitForTurnAsync(Action checkLink, Action<string> onBackup, CancellationToken cancellationToken)
    {
        while (FindWait() is var (changed, limit, reason))
        {
            checkLink();
            if (reason is not null) onBackup(reason);
            await changed.WaitAsync(limit, routers.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <inheritdoc cref="RouterElection.TryDeferToEqual"/>
    public bool TryDeferToEqual() => Query(election => election.TryDeferToEqual(routers.Now));

    /// <summary>Reports that the address is active and announced, so that the router may advertise.</summary>
    public void Serve() => routers.SetServed(this, isServed: true);

    /// <summary>Call before the address is removed. If no node will follow, resigns and waits for another router to take over.</summary>
    public async Task LeaveAsync()
    {
        while (Resign() is { } changed) await changed;
        routers.SetServed(this, isServed: false);
    }

    public void Announce() => announce();

    public void Yield()
    {
        HasYielded = true;
        onYield();
    }

    private Task? Resign()
    {
        lock (routers.Gate)
        {
            if (!HasLease || routers.Find(name) is not { IsListening: true } router || !routers.IsEnding(router)) return null;
            if (router.Election.Phase == RouterPhase.Master) router.Resign();
            return router.Election.Phase == RouterPhase.Yielding ? routers.NextChange : null;
        }
    }

    private (Task Changed, TimeSpan Limit, string? BackupReason)? FindWait()
    {
        lock (routers.Gate)
        {
            if (routers.Find(name) is not { Election: var election, Spec: var spec } router) return null;
            if (!router.IsListening)
                return router.Findings.ListenError is { } error
                    ? throw new ResourceException(error)
                    : (routers.NextChange, RecheckInterval, null);
            if (spec.Name != name)
                return election.Phase is RouterPhase.Preparing or RouterPhase.Master ? null : (routers.NextChange, RecheckInterval, null);
            var now = routers.Now;
            if (now >= election.BlockedUntil) return null;
            var reason = election.FindMaster(now) is { } master
                ? $"the router {master.Source} is the master with {RouterIdentity.DescribePriority(spec.Protocol, master.Priority)}; "
                  + $"the cluster has {RouterIdentity.DescribePriority(spec.Protocol, spec.Priority)}"
                  + (spec.Preempt ? "" : " and preempt: false")
                : null;
            return (routers.NextChange, election.BlockedUntil - now + TimeSpan.FromMilliseconds(1), reason);
        }
    }

    // A router advertises before it announces, but the two arrive on different sockets. So the queued advertisements are read first.
    private bool Query(Func<RouterElection, bool> query)
    {
        if (routers.Find(name) is not { } router) return false;
        lock (routers.Gate)
        {
            router.Poll();
            return query(router.Election);
        }
    }
}
