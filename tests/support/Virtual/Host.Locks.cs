using Membership.Dlm;
using Membership.Node;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>The programs of a simulated machine that use locks.</summary>
public sealed partial class Host
{
    private ILockProgram[] _lockPrograms = [];
    private bool _isBetweenViews;

    /// <summary>Locks that programs of this machine have held since the run began.</summary>
    public int LockGrants => _lockPrograms.Sum(program => program.Grants);

    internal IReadOnlyList<ILockProgram> LockPrograms => _lockPrograms;

    /// <summary>Where the locks of this process were last looked at.</summary>
    internal LogPosition LocksSeen { get; private set; }

    /// <summary>Begins programs that use locks until <see cref="EndLocks"/>.</summary>
    /// <param name="programs">How many.</param>
    /// <param name="move">They go from node to node.</param>
    public void UseLocks(int programs, bool move)
    {
        var drawing = Enumerable.Range(0, programs).Select(number => new LockProgram(_world, this, _random.Fork(200 + (ulong)number), move)).ToList();
        _lockPrograms = [.. drawing];
        foreach (var program in drawing) program.Turn();
    }

    /// <summary>Begins programs that contend for many locks until <see cref="EndLocks"/>.</summary>
    internal void UseLocks(Contention contention, LockReferee referee) =>
        _lockPrograms = [.. Enumerable.Range(0, contention.Programs).Select(number => new Worker(_world, this, _random.Fork(300 + (ulong)number), contention, referee))];

    /// <summary>One more program that uses locks, and is told what to do.</summary>
    internal void UseLocks(ILockProgram program) => _lockPrograms = [.. _lockPrograms, program];

    /// <summary>All programs give back what they have.</summary>
    public void EndLocks()
    {
        foreach (var program in _lockPrograms) program.End();
    }

    /// <summary>At rest nobody has or wants a lock, and all nodes know.</summary>
    internal void CheckLocksAtRest()
    {
        if (_lockPrograms.Length == 0 || Node is not { } node) return;
        if (_lockPrograms.OfType<Worker>().FirstOrDefault(static worker => worker.Left.Length > 0) is { } waiting) throw new PromiseBrokenException("I48", $"at rest {waiting} has no answer, or could not give back: {waiting.Left}; node {Id} knows of {string.Join("; ", node.Locks.Entries)}");
        var isUnused = _world.Hosts.All(static host => host.Node?.Locks is not { IsLive: true });   // then nothing is said of locks
        if (!node.Locks.EarlierLeasesExpired && !isUnused) throw new PromiseBrokenException("I46", $"at rest node {Id} {(node.Locks.IsLive ? "is not sure that nobody outside holds a lock" : "has no table of locks")}");
        if (node.Locks.Entries.FirstOrDefault() is { Name: not null } left) throw new PromiseBrokenException("I46", $"at rest node {Id} knows of {left}, and no program has or wants a lock");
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
        _world.Trace(this, $"tells session {number}: {lockEvent.Kind} {lockEvent.Mode} of {lockEvent.Request}, token {lockEvent.Token:x}");
        if (lockEvent.Kind == LockEventKind.Granted && Node is { } node && node.LocksHeldUntil <= node.LastInput.At) throw new PromiseBrokenException("I58", $"session {number} of node {Id} hears that it has a lock, and may not act on it");
        (Array.Find(_lockPrograms, program => program.Is(this, number, Generation)) ?? _world.Hosts.SelectMany(static host => host._lockPrograms).FirstOrDefault(program => program.Is(this, number, Generation)))?.Hear(told);
    }
}
