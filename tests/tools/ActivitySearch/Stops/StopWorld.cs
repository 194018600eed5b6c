using System.Collections.Immutable;
using Membership.Failover;
using Membership.Failover.Table;
using Membership.Links;
using Membership.Replication;
using Membership.Tests.Edits;

namespace Membership.ActivitySearch.Stops;

/// <summary>A service that really runs on a host.</summary>
/// <param name="Node">The host.</param>
/// <param name="Service">The definition with which it was started, under its present name.</param>
/// <param name="Number">The number of its grant; 0 if its keeper has given it up.</param>
internal sealed record RunningService(NodeId Node, Service Service, ulong Number)
{
    /// <summary>An operator has asked for a restart of this run.</summary>
    public bool IsRestartRequested { get; init; }
}

/// <summary>One state of the search for needless stops: the whole resource table, what the operator wants, and what really runs.</summary>
/// <remarks>The table of a world is never changed, except by the step that creates the world.</remarks>
internal sealed record StopWorld(ResourceTable Table, OperatorIntent Intent)
{
    public static readonly NodeId[] Nodes = [new(1), new(2)];

    public ImmutableList<RunningService> Running { get; init; } = [];

    /// <summary>The file before the last edit.</summary>
    public ImmutableList<Service>? EarlierFile { get; init; }

    /// <summary>The probes of the second node hang.</summary>
    public bool AreProbesMute { get; init; }

    /// <summary>The keeper of the first node is late: it does nothing and reports nothing.</summary>
    public bool IsKeeperLate { get; init; }

    /// <summary>Every operator step so far was taken while the keepers had nothing to do.</summary>
    public bool IsSequential { get; init; } = true;

    /// <summary>A resource has been renamed.</summary>
    public bool HasRenamed { get; init; }

    /// <summary>A service has been removed, or a node has been put in standby.</summary>
    public bool HasForcedStop { get; init; }

    /// <summary>The number of operator steps so far, apart from the scenario's prefix.</summary>
    public int StepCount { get; init; }

    /// <summary>Applies an operation to the table of a world that is being created.</summary>
    public void Order(NodeId sender, Operation operation)
    {
        Table.Position = new LogPosition(Table.Position.Era, Table.Position.Step + 1);
        Table.Apply(sender, operation);
    }

    /// <summary>
    /// Returns a text that is equal for worlds with the same futures. Grant numbers enter only by what they are compared with.
    /// </summary>
    public string Summarize()
    {
        var entries =
            from entry in Table.State.Catalog.Entries
            let activity = entry.Activity
            let record = entry.Record
            let grants = activity.Grants.Select(grant => (
                grant.Node, grant.Phase, grant.HasRun, grant.ContinuedNumber > 0, activity.IsOutdated(grant), entry.IsRestartDue(grant),
                record.AbandonedNumber == grant.Number, Running.Exists(each => each.Number == grant.Number)))
            let earlier = activity.Earlier is { } old
                ? (Join(old.Claims), Join(old.ResolvedClaims), old.OutdatedThrough is null, old.MayBeRenamed).ToString()
                : ""
            select (
                entry.Name, entry.Spec.Settings, Join(grants), Join(activity.Doubts.Select(static doubt => (doubt.Node, doubt.Cause))),
                (activity.IsHeld, activity.IsRemoved, activity.IsForgotten, activity.IsNew),
                activity.LastGrantNumber <= activity.OutdatedThrough,
                (Join(activity.ResolvedClaims), earlier, Join(record.FormerSupports), record.RenamedFrom),
                (record.IsStopped, record.MovedTo, record.Restart?.Node));
        var running = Running.Select(static each => $"{each.Node}{Name(each.Service)}{each.Number == 0}{each.IsRestartRequested}");
        return string.Join(
            '|', Join(entries), Join(running.Order(StringComparer.Ordinal)), Join(Intent.File.Select(Name)),
            Join(EarlierFile?.Select(Name) ?? []),
            Join(Intent.Held.Order(StringComparer.Ordinal)), Join(Intent.Stopped.Order(StringComparer.Ordinal)), Intent.Vacated.Count,
            Intent.Moves.Count, AreProbesMute, IsKeeperLate, IsSequential, HasRenamed, HasForcedStop, StepCount);

        static string Name(Service service) => $"{service.Name}{service.Type}{service.Thing}{service.Disk}{service.Revision}";
    }

    private static string Join<T>(IEnumerable<T> items) => string.Join(',', items);
}
