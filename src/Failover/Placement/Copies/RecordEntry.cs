using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Copies;

/// <summary>The newest record of one resource, and what the view knows about newer ones.</summary>
/// <param name="Forgetful">
/// The members that may have lost a record which they had stored, such as with their state directory. This is stored with the record, so
/// that a node does not vouch for a record that it only received from another. Empty once the record is known to be current.
/// </param>
internal sealed record RecordEntry(InSyncRecord Record, IReadOnlyList<NodeId> Forgetful)
{
    /// <summary>No newer record can be durable. Decided again in each view, and false after a restart.</summary>
    public bool IsCurrent { get; init; }

    /// <summary>The position in this view that a disk must have reached in order to have the record.</summary>
    public LogPosition StoredFrom { get; init; }

    /// <summary>
    /// The members whose own record has agreed with the <see cref="InSyncRecord.Origin"/>, so that their data may join the branch. Stored
    /// with the record, which replaces their own.
    /// </summary>
    public IReadOnlyList<NodeId> Heirs { get; init; } = [];

    /// <summary>Combines the members' records of one resource. The newest wins, whichever member has the newest table.</summary>
    public static RecordEntry Merge(
        IReadOnlyDictionary<NodeId, RememberedRecord> reports, IReadOnlyList<NodeId> members, LogPosition position)
    {
        var newest = reports.Values.Select(static report => report.Record).Aggregate(
            static (best, next) => next.IsNewerThan(best) ? next : best);
        NodeId[] forgetful =
            [.. members.Where(
                node => reports.GetValueOrDefault(node) is not { Remembers: true } own || own.Record.Branch != newest.Branch)];
        var heirs = members.Where(node => newest.Origin is { } origin && reports.GetValueOrDefault(node) is { } own
            && (own.Record.Branch == newest.Branch ? own.IsHeir : own.Remembers && origin.Agrees(own.Record)));
        return new RecordEntry(newest, forgetful) { StoredFrom = position, Heirs = [.. heirs] }
            .ConfirmIfCurrent(members, node => reports[node].WasCurrent, wasInEveryGrant: false);
    }

    /// <summary>Marks the record as current if every way to a newer durable record leads through a member that would know of it.</summary>
    public RecordEntry ConfirmIfCurrent(IReadOnlyCollection<NodeId> members, Func<NodeId, bool> wasCurrent, bool wasInEveryGrant)
    {
        // An author stores its own record before it acts on it.
        var isCurrent = Record.Authors.All(Remembers)
            || Record.Voters.All(voters => voters.IsReadQuorum(Remembers, node => Remembers(node) && wasCurrent(node), wasInEveryGrant));
        return isCurrent ? this with { IsCurrent = true, Forgetful = [] } : this;

        bool Remembers(NodeId node) => members.Contains(node) && !Forgetful.Contains(node);
    }
}
