using Membership.KeeperContract;

namespace Membership.Keeper.Suspension;

/// <summary>Suspends or stops all holds when the lease expires, and stops the suspended ones when their grace has passed.</summary>
/// <remarks>Runs under the lock of the lease monitor, so it takes no other lock that is held during I/O.</remarks>
/// <param name="getHolds">Returns the holds, in the order in which they were started.</param>
/// <param name="onSuspended">Called on the thread pool with the holds that an expiry has just suspended.</param>
internal sealed class LeaseExpiryHandler(
    Func<IReadOnlyList<ResourceSupervisor>> getHolds, Action<IReadOnlyList<ResourceSupervisor>> onSuspended)
{
    /// <summary>Handles an expiry. It is called again and again while the lease stays expired.</summary>
    public void OnExpired(LeaseExpiry expiry)
    {
        var holds = getHolds();
        var unsuspended = holds.Where(static hold => hold.Suspension.Expiry is null).ToList();
        HashSet<string> stopped = [];

        // A primary role has no processes, so only stopping its copy ends it at once. The roles are therefore decided first.
        foreach (var hold in holds.OrderBy(static hold => hold.Record.Name.Contains('@', StringComparison.Ordinal)))
        {
            var name = hold.Record.Name;
            if (!stopped.Contains(name.Split('@')[0]) && hold.TrySuspend(expiry)) continue;
            hold.ForceStop();
            if (hold.Descriptor.CanHaveRoles) stopped.Add(name);
        }

        var suspended = unsuspended.FindAll(static hold => hold.Suspension.Expiry is not null);
        if (suspended.Count > 0) Task.Run(() => CompleteSuspension(suspended)).StopProcessOnFailure("suspending resources");
    }

    /// <summary>Stops the holds that were thawed, and those whose grace has passed, each after those that stand on it.</summary>
    public void StopOverdueHolds()
    {
        var holds = getHolds();
        foreach (var hold in holds.Where(static hold => hold.Suspension.WasThawed())) hold.ForceStop();
        HashSet<string>? needed = null;
        foreach (var hold in holds.Where(static hold => hold.Suspension.IsOverdue))
        {
            needed ??= [.. holds.SelectMany(static each => each.Suspension.Policy is { GraceMs: not null } policy ? policy.StandsOn : [])];
            if (!needed.Contains(hold.Record.Name)) hold.StopAfterGrace();
        }
    }

    private void CompleteSuspension(List<ResourceSupervisor> suspended)
    {
        foreach (var hold in suspended) hold.Suspension.SecureFreeze();
        foreach (var hold in suspended.Where(static hold => hold.Suspension.IsFrozenInPart())) hold.ForceStop();
        onSuspended(suspended);
    }
}
