using Membership.Failover;

namespace Membership.Virtual;

/// <content>Checks the resource ownership invariants with a global view of all hosts at the same instant.</content>
public sealed partial class SimulatedCluster
{
    internal UnmanagedCopyChecker UnmanagedCopyChecker => field ??= new UnmanagedCopyChecker(this);

    /// <summary>Operators give quorum to partitions without regard to the others, so a resource may get two owners.</summary>
    public bool MayForceQuorum { get; set; }

    /// <summary>
    /// Checks the invariants for a resource start.
    /// I41: no node starts a resource that a lease still covers on another node, unless the resource may run in both partitions.
    /// I51: an exclusive resource starts only if none of its processes is left on any host, whatever a keeper or a lease claims.
    /// I57: no resource starts on a node that is about to be fenced.
    /// </summary>
    internal void CheckResourceStart(SimulatedHost host, ResourceSpec spec, ulong startNumber)
    {
        if (MayForceQuorum) return;
        if (ChecksStartsBeforeFencing && Hosts.FirstOrDefault(other => other.Keeper.IsFencingHost(host)) is { } fencer)
            throw new InvariantViolationException(
                "I57", $"node {host.Id} starts {spec.Name} ({startNumber:x}) while node {fencer.Id} is about to fence it");
        if (spec.Exclusive) UnmanagedCopyChecker.CheckStart(host, spec, startNumber);
        foreach (var other in Hosts)
        {
            if (other != host && !spec.ServesBothPartitions && other.Keeper.GetLeaseExpiry(spec.Name) is { } until)
                throw new InvariantViolationException(
                    "I41",
                    $"node {host.Id} starts {spec.Name} ({startNumber:x}) while node {other.Id} holds it for another "
                    + $"{(until - Now) / 1e6:F1} ms");
            if (spec.Exclusive && other.Keeper.Processes.Find(spec.Name) is { } process)
                throw new InvariantViolationException(
                    "I51",
                    $"node {host.Id} starts the exclusive resource {spec.Name} ({startNumber:x}) while it runs on node {other.Id} "
                    + $"({process.StartNumber:x}){(other.Keeper.IsUnavailable ? ", whose keeper is frozen or dead" : "")}");
        }
    }
}
