using System.Collections.Immutable;

namespace Membership.Keeper;

/// <content>
/// Tracks exclusive resources, which must never run on two nodes at once. The watchdog is not fed while one remains after the lease and
/// the grace have expired.
/// </content>
internal sealed partial class HeldResources
{
    /// <summary>
    /// Changes to the exclusive flag that the daemon sent after the start because the configuration changed, by hold ID. Immutable, so it
    /// can be read without the lock.
    /// </summary>
    private ImmutableDictionary<ulong, bool> _exclusiveOverrides = ImmutableDictionary<ulong, bool>.Empty;

    /// <summary>Whether an exclusive resource may still be active on this node.</summary>
    public bool HasExclusiveResource => _isAdopting || _supervisors.Any(IsExclusive);

    /// <summary>Whether each exclusive resource may still run without a lease, as far as the other nodes know.</summary>
    public bool AreExclusiveResourcesWithinGrace =>
        !_isAdopting && _supervisors.Where(IsExclusive).All(static supervisor => supervisor.Suspension.MayFeedWatchdog);

    private bool IsExclusive(ResourceSupervisor supervisor) =>
        GetExclusiveFlag(supervisor.Record) is not false || supervisor.Suspension.Policy is { Guarded: true };

    /// <summary>Returns the record to persist for a resource, with its latest flags and policy.</summary>
    private HoldRecord GetCurrentRecord(ResourceSupervisor supervisor) =>
        supervisor.Record with
        {
            Exclusive = GetExclusiveFlag(supervisor.Record),
            InMaintenance = supervisor.Maintenance.IsSet,
            ExpiryPolicy = supervisor.Suspension.Policy,
        };

    private bool? GetExclusiveFlag(HoldRecord record) =>
        _exclusiveOverrides.TryGetValue(record.Hold, out var isExclusive) ? isExclusive : record.Exclusive;

    /// <summary>Updates the exclusive flag when the daemon repeats a start command.</summary>
    /// <param name="supervisor">The supervisor of the hold that the command names.</param>
    /// <param name="isExclusive">The new value, or null if the daemon is too old to send it.</param>
    private void UpdateExclusiveFlag(ResourceSupervisor supervisor, bool? isExclusive)
    {
        if (isExclusive is not { } newValue || GetCurrentRecord(supervisor).Exclusive == newValue) return;
        _exclusiveOverrides = _exclusiveOverrides.SetItem(supervisor.Record.Hold, newValue);
        log.WriteLine(
            $"{supervisor.Record.Name}: "
            + $"{(newValue ? "is now exclusive (must never run on two nodes at once)" : "is no longer exclusive")}");
        if (!TrySaveState(out var failure)) log.WriteLine(failure);
    }
}
