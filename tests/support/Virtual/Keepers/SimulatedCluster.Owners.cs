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
    /// Protocol version 0 does not handle keepers that respond late, so its assignments are checked only in runs without keeper delays.
    /// I51: an exclusive resource starts only if none of its processes is left on any host, whatever a keeper or a lease claims.
    /// I57: no resource starts on a node that is about to be fenced.
    /// </summary>
    internal void CheckResourceStart(SimulatedHost host, ResourceSpec spec, ulong startNumber, uint protocolVersion)
    {
        if (MayForceQuorum || (KeeperTiming is not null && protocolVersion == 0)) return;
        if (ChecksStartsBeforeFencing && protocolVersion >= 2
            && Hosts.FirstOrDefault(other => other.Keeper.IsFencingHost(host)) is { } fencer)
            throw new InvariantViolationException(
                "I57", $"node {host.Id} starts {spec.Name} ({startNumber:x}) while node {fencer.Id} is about to fence it");
        if (spec.Exclusive) UnmanagedCopyChecker.CheckStart(host, spec, startNumber);
        var minProtocolVersion = KeeperTiming is null ? 0u : 1;
        foreach (var other in Hosts)
        {
            if (other != host && !spec.ServesBothPartitions && other.Keeper.GetLeaseExpiry(spec.Name, minProtocolVersion) is { } until)
                throw new InvariantViolationException(
                    "I41",
                    $"node {host.Id} starts {spec.Name} ({startNumber:x}) while node {other.Id} holds it for another "
                    + $"{(until - Now) / 1e6:F1} ms");
            if (spec.Exclusive && other.Keeper.Processes.Find(spec.Name) is { } process && process.ProtocolVersion >= minProtocolVersion)
                throw new InvariantViolationException(
                    "I51",
                    $"node {host.Id} starts the exclusive resource {spec.Name} ({startNumber:x}) while it runs on node {other.Id} "
                    + $"({process.StartNumber:x}){(other.Keeper.IsUnavailable ? ", whose keeper is frozen or dead" : "")}");
        }
    }
}
