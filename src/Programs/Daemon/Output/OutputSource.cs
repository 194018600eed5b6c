using Membership.Daemon.Timeline;
using Membership.Failover;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Daemon.Output;

/// <summary>The run whose output is shown for a resource.</summary>
/// <param name="Resource">The name of the resource, or of one of its copies.</param>
/// <param name="FailedAt">When this daemon learned of the run's failure. Null for the current run.</param>
internal sealed record OutputSource(string Resource, NodeId Node, Instant? FailedAt)
{
    public bool HasFailed => FailedAt is not null;

    /// <summary>Returns the run that failed last, or else the current one. Null if there is none, or if the type has no output.</summary>
    /// <param name="named">One resource, or the copies of a clone after their primary role.</param>
    public static OutputSource? Choose(IReadOnlyDictionary<string, ServiceRecord> records, IReadOnlyList<ResourceStatus> named)
    {
        if (!ResourceDescriptor.Named(named[0].Spec.Type).HasOutput) return null;

        // A primary role has no programs of its own. They belong to the copy on its node.
        var runs = named.Where(static each => !each.Spec.IsPrimaryRole).ToList();
        var failed =
            from each in runs
            let record = records.GetValueOrDefault(each.Spec.Name)
            where record is { Failures.IsEmpty: false }
            select new OutputSource(each.Spec.Name, record.LastNode, record.LastFailureAt);
        if (failed.MaxBy(static each => each.FailedAt?.Nanoseconds) is { } last) return last;
        return runs.Where(static each => each.Owner is not null).OrderByDescending(each => each.Owner == named[0].Owner).FirstOrDefault()
            is { Owner: { } owner } current
            ? new OutputSource(current.Spec.Name, owner, FailedAt: null)
            : null;
    }
}
