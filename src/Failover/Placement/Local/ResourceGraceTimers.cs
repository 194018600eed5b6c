using Membership.Failover.Activity;
using Membership.Links;
using Membership.Replication;

namespace Membership.Failover.Local;

/// <summary>Ends each lost grant with timed terms once its keeper must have ended the instance (invariants I96 and I123).</summary>
/// <remarks>Each view starts the timers again, because the grant's node may have had a lease in between.</remarks>
internal sealed class ResourceGraceTimers(LocalContext context)
{
    private readonly Reminders _timers = new();

    public Instant NextDeadline => _timers.Next;

    /// <param name="leaseEnd">The end of this node's lease. After that, the grant's node may be the one that has quorum.</param>
    public void Settle(Instant now, Instant leaseEnd, IFailoverEffects effects)
    {
        foreach (var operation in _timers.Take(now))
        {
            if (now < leaseEnd) effects.Submit(operation);
        }

        _timers.Set(now, context.IsFirstMember ? ListTimers(context.Table.State.Activity) : []);
    }

    private static IEnumerable<(Operation Operation, TimeSpan Delay)> ListTimers(ActivityTable table)
    {
        var nodes = table.Nodes;
        foreach (var instance in table.Instances.Where(static instance => instance.Doubts.Count > 0))
        {
            if (!nodes.IsClear && !(nodes.IsParted && instance.Traits.ServesBothPartitions)) continue;
            foreach (var doubt in instance.Doubts)
            {
                if (!doubt.Terms.IsTimed || nodes.RestartLeases.ContainsKey(doubt.Node)) continue;
                var wait = ReplicationOptions.GetLeaseExpiryWait(doubt.Terms.Grace);
                yield return (new Operation.ResourceGraceEnded(instance.Name, doubt.Node, nodes.ViewBeganAt), wait);
            }
        }
    }
}
