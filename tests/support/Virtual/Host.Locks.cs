using Membership.Dlm;
using Membership.Node;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>Runs the lock clients of a simulated host.</summary>
public sealed partial class Host
{
    private ILockProgram[] _lockPrograms = [];
    private bool _isBetweenViews;

    /// <summary>The number of locks granted to this host's clients since the run began.</summary>
    public int LockGrants => _lockPrograms.Sum(program => program.Grants);

    internal IReadOnlyList<ILockProgram> LockPrograms => _lockPrograms;

    /// <summary>The log position at which this daemon's lock table was last checked.</summary>
    internal LogPosition LocksSeen { get; private set; }

    /// <summary>Starts clients that use locks at random until <see cref="EndLocks"/> is called.</summary>
    /// <param name="programs">The number of clients.</param>
    /// <param name="move">Whether the clients migrate their sessions between nodes.</param>
    public void UseLocks(int programs, bool move)
    {
        var drawing = Enumerable.Range(0, programs).Select(number => new LockProgram(_world, this, _random.Fork(200 + (ulong)number), move)).ToList();
        _lockPrograms = [.. drawing];
        foreach (var program in drawing) program.Turn();
    }

    /// <summary>Starts clients that contend for many locks until <see cref="EndLocks"/> is called.</summary>
    internal void UseLocks(Contention contention, LockReferee referee) =>
        _lockPrograms = [.. Enumerable.Range(0, contention.Programs).Select(number => new Worker(_world, this, _random.Fork(300 + (ulong)number), contention, referee))];

    /// <summary>Adds a lock client that the caller controls.</summary>
    internal void UseLocks(ILockProgram program) => _lockPrograms = [.. _lockPrograms, program];

    /// <summary>Makes all lock clients release their locks and stop.</summary>
    public void EndLocks()
    {
        foreach (var program in _lockPrograms) program.End();
    }

    /// <summary>Checks that, once the cluster is at rest, no client holds or waits for a lock and this node's lock table is empty.</summary>
    internal void CheckLocksAtRest()
    {
        if (_lockPrograms.Length == 0 || Node is not { } node) return;
        if (_lockPrograms.OfType<Worker>().FirstOrDefault(static worker => worker.Left.Length > 0) is { } waiting) throw new PromiseBrokenException("I48", $"at rest, {waiting} has no response or could not release: {waiting.Left}; the lock table of node {Id} contains {string.Join("; ", node.Locks.Entries)}");
        var isUnused = _world.Hosts.All(static host => host.Node?.Locks is not { IsLive: true });   // no node has activated the lock service
        if (!node.Locks.EarlierLeasesExpired && !isUnused) throw new PromiseBrokenException("I46", $"at rest, node {Id} {(node.Locks.IsLive ? "has not confirmed that all earlier lock leases have expired" : "has no lock table")}");
        if (node.Locks.Entries.FirstOrDefault() is { Name: not null } left) throw new PromiseBrokenException("I46", $"at rest, the lock table of node {Id} contains {left}, but no client holds or waits for a lock");
    }

    private void LookAtLocks(MembershipNode node)
    {
        if (_world.Referee is not { } referee || _isBetweenViews || !node.Locks.IsLive || node.LocksPosition == LocksSeen) return;
        referee.Look(this, node);
        LocksSeen = node.LocksPosition;
    }

    void INodeObserver.OnLockEvent(in LockEvent lockEvent)
    {
        var (number, told) = (lockEvent.Session.Number, lockEvent);
        _world.Trace(this, $"notifies session {number}: {lockEvent.Kind} {lockEvent.Mode} of {lockEvent.Request}, token {lockEvent.Token:x}");
        if (lockEvent.Kind == LockEventKind.Granted && Node is { } node && node.LocksHeldUntil <= node.LastInput.At) throw new PromiseBrokenException("I58", $"session {number} of node {Id} was granted a lock while the lock lease was not valid");
        (Array.Find(_lockPrograms, program => program.Is(this, number, Generation)) ?? _world.Hosts.SelectMany(static host => host._lockPrograms).FirstOrDefault(program => program.Is(this, number, Generation)))?.Hear(told);
    }
}
