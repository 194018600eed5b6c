using System.Collections.Immutable;

namespace Membership.Keeper.Holds;

/// <summary>The current holds and their exclusive flags, and the state file from which the next keeper adopts them.</summary>
/// <remarks>Changes need <see cref="ActiveDaemon.Gate"/>. The watchdog and the lease thread read without it.</remarks>
/// <param name="onChanged">Gets the names of the held resources after each addition and removal.</param>
internal sealed class HoldTable(string stateFile, LeaseMonitor lease, KeeperLog log, Action<IEnumerable<string>> onChanged)
{
    /// <summary>
    /// Changes to the exclusive flag that the daemon sent after the start because the configuration changed, by hold ID. Immutable, so it
    /// can be read without the lock.
    /// </summary>
    private ImmutableDictionary<ulong, bool> _exclusiveOverrides = ImmutableDictionary<ulong, bool>.Empty;

    private readonly Queue<Action<string?>> _batch = [];
    private ImmutableArray<ResourceSupervisor> _supervisors = [];
    private volatile bool _isAdopting = true;   // true until the previous keeper's resources have been added

    /// <summary>The holds, in the order in which they were started.</summary>
    public ImmutableArray<ResourceSupervisor> All => _supervisors;

    /// <summary>Whether every resource has stopped completely.</summary>
    public bool IsEmpty => _supervisors.IsEmpty;

    /// <summary>Whether all remaining holds are ones that an operator keeps running without a lease.</summary>
    public bool HasOnlyUnlimitedSuspensions =>
        _supervisors.All(static hold => hold.Suspension is { Expiry: not null, Policy.GraceMs: null });

    /// <summary>Whether an exclusive resource may still be active on this node.</summary>
    public bool HasExclusiveResource => _isAdopting || _supervisors.Any(IsExclusive);

    /// <summary>Whether each exclusive resource may still run without a lease, as far as the other nodes know.</summary>
    public bool AreExclusiveResourcesWithinGrace =>
        !_isAdopting && _supervisors.Where(IsExclusive).All(static supervisor => supervisor.Suspension.MayFeedWatchdog);

    public ResourceSupervisor? Find(ulong hold) => _supervisors.FirstOrDefault(each => each.Record.Hold == hold);

    public bool Contains(string name) => _supervisors.Any(each => each.Record.Name == name);

    public ResourceSupervisor Add(ResourceSupervisor supervisor)
    {
        ImmutableInterlocked.Update(ref _supervisors, held => held.Add(supervisor));
        onChanged(_supervisors.Select(static each => each.Record.Name));
        return supervisor;
    }

    public void Remove(ResourceSupervisor supervisor)
    {
        ImmutableInterlocked.Update(ref _supervisors, held => held.Remove(supervisor));
        onChanged(_supervisors.Select(static each => each.Record.Name));
        _exclusiveOverrides = _exclusiveOverrides.Remove(GetKey(supervisor.Record));
    }

    /// <summary>Gives a running hold another name and ID. Returns false if the next keeper would not find it under those.</summary>
    public bool TryRename(ResourceSupervisor supervisor, HoldIdentity next)
    {
        var before = supervisor.Record;
        var first = before.StartedAs ?? new HoldIdentity(before.Name, before.Hold);
        supervisor.UpdateRecord(record => record with { Name = next.Name, Hold = next.Hold, StartedAs = first });
        if (TrySave(out var failure))
        {
            onChanged(_supervisors.Select(static each => each.Record.Name));
            return true;
        }

        log.WriteLine(failure);
        supervisor.UpdateRecord(record => record with { Name = before.Name, Hold = before.Hold, StartedAs = before.StartedAs });
        return false;
    }

    public void CompleteAdoption() => _isAdopting = false;

    /// <summary>Returns the record to persist for a resource, with its latest flags and policy.</summary>
    public HoldRecord GetCurrentRecord(ResourceSupervisor supervisor) =>
        supervisor.Record with
        {
            Exclusive = GetExclusiveFlag(supervisor.Record),
            InMaintenance = supervisor.Maintenance.IsSet,
            ExpiryPolicy = supervisor.Suspension.Policy,
        };

    public bool? GetExclusiveFlag(HoldRecord record) =>
        _exclusiveOverrides.TryGetValue(GetKey(record), out var isExclusive) ? isExclusive : record.Exclusive;

    /// <summary>Updates the exclusive flag when the daemon repeats a start command.</summary>
    /// <param name="supervisor">The supervisor of the hold that the command names.</param>
    /// <param name="isExclusive">The new value, or null if the daemon is too old to send it.</param>
    public void UpdateExclusiveFlag(ResourceSupervisor supervisor, bool? isExclusive)
    {
        if (isExclusive is not { } newValue || GetCurrentRecord(supervisor).Exclusive == newValue) return;
        _exclusiveOverrides = _exclusiveOverrides.SetItem(GetKey(supervisor.Record), newValue);
        log.WriteLine(
            $"{supervisor.Record.Name}: "
            + $"{(newValue ? "is now exclusive (must never run on two nodes at once)" : "is no longer exclusive")}");
        SaveOrLog();
    }

    /// <summary>Defers an action until <see cref="SaveBatch"/>, which the caller must reach before it releases the lock.</summary>
    /// <param name="afterSave">Gets null if the state file has been written, and otherwise the reason why not.</param>
    public void AddToBatch(Action<string?> afterSave) => _batch.Enqueue(afterSave);

    /// <summary>Writes the state file once for all deferred actions, and runs them in order.</summary>
    public void SaveBatch()
    {
        if (_batch.Count == 0) return;
        var failure = TrySave(out var reason) ? null : reason;
        while (_batch.TryDequeue(out var afterSave)) afterSave(failure);
    }

    public void SaveOrLog()
    {
        if (!TrySave(out var failure)) log.WriteLine(failure);
    }

    public bool TrySave(out string failure)
    {
        failure = "";
        try
        {
            HoldFile
                .Create(
                    [.. _supervisors.Select(supervisor => (GetCurrentRecord(supervisor), supervisor.Suspension.ExpiryCount))],
                    lease.HandledExpiryCount)
                .Write(stateFile);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            failure = $"cannot write the keeper's state file {stateFile}: {e.Message}";
            return false;
        }
    }

    private static ulong GetKey(HoldRecord record) => record.StartedAs?.Hold ?? record.Hold;

    private bool IsExclusive(ResourceSupervisor supervisor) =>
        GetExclusiveFlag(supervisor.Record) is not false || supervisor.Suspension.Policy is { Guarded: true };
}
