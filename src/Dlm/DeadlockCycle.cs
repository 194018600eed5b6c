namespace Membership.Dlm;

/// <summary>A deadlock: a cycle of work units that wait for each other's locks. <see cref="DeadlockDetector"/> finds such cycles.</summary>
/// <remarks>
/// A waiter depends on every work unit that holds the lock, or is ahead in its queue, in a mode that conflicts with the waiter or with an
/// earlier waiter. Three kinds of wait create no dependency: for a cached lock that is not in use, for a lock of a failed node (it
/// expires), and for one of several slots (any holder may release one).
/// </remarks>
/// <param name="Victim">The waiting entry through which the triggering work unit is part of the cycle.</param>
/// <param name="Description">A description of the cycle for the client.</param>
internal sealed record DeadlockCycle(LockEntry Victim, string Description)
{
    /// <summary>The maximum number of other clients listed in the description of a cycle.</summary>
    private const int ListedWaitersMax = 20;

    /// <param name="path">The waiting entries along the cycle, starting with that of the triggering work unit.</param>
    public static DeadlockCycle FromPath(IReadOnlyList<LockEntry> path)
    {
        var between = path.Skip(1)
            .Take(ListedWaitersMax)
            .Select(static wait => $" is held by a client on node {wait.Owner.Id.Node.Value}, which waits for {wait.Queue.Name}");
        var rest = path.Count - 1 > ListedWaitersMax
            ? (string[])[$" waits for {path.Count - 1 - ListedWaitersMax} more, the last of which"]
            : [];
        return new DeadlockCycle(path[0], path[0].Queue.Name + string.Join(", which", [.. between, .. rest, " is held by this client"]));
    }
}
