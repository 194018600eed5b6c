using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Virtual;

/// <content>Checks the resource ownership invariants with a global view of all hosts at the same instant.</content>
public sealed partial class SimulatedCluster
{
    private readonly Dictionary<string, SimulatedHost> _lastStarters = [];

    /// <inheritdoc cref="SimulatedClusterOptions.Grace"/>
    public TimeSpan? Grace => _options.Grace;

    /// <summary>Null if each resource is no more than its name.</summary>
    public IServiceModel? Services { get; set; }

    /// <summary>The resources that survive a freeze and a kill. Only a stop ends them, and it takes their whole stop timeout.</summary>
    public HashSet<string> ExternalWorkloads { get; } = [];

    internal UnmanagedCopyChecker UnmanagedCopyChecker => field ??= new UnmanagedCopyChecker(this);

    /// <summary>
    /// Checks the invariants for a resource start.
    /// I41: no node starts a resource that a lease still covers on another node, unless the resource may run in both partitions.
    /// I51: an exclusive resource starts only if none of its processes is left on any host, whatever a keeper or a lease claims.
    /// I57: no resource starts on a node that is about to be fenced.
    /// I79: no resource starts while another keeper lets it run without a lease under a guarded policy.
    /// I96: nor while another keeper lets it run under its own grace.
    /// I123: nor while another keeper is still stopping its external workload.
    /// </summary>
    internal void CheckResourceStart(SimulatedHost host, ResourceSpec spec, ulong startNumber)
    {
        _lastStarters[spec.Name] = host;
        if (Exemptions.VoidsLeases) return;
        if (ChecksStartsBeforeFencing && Hosts.FirstOrDefault(other => other.Keeper.IsFencingHost(host)) is { } fencer)
            throw new InvariantViolationException(
                "I57", $"node {host.Id} starts {spec.Name} ({startNumber:x}) while node {fencer.Id} is about to fence it");
        if (spec.Exclusive) UnmanagedCopyChecker.CheckStart(host, spec, startNumber);
        foreach (var other in Hosts.Where(static other => !other.IsSaved))
        {
            if (other != host && !spec.ServesBothPartitions && other.Keeper.GetLeaseExpiry(spec.Name) is { } until)
                throw new InvariantViolationException(
                    "I41",
                    $"node {host.Id} starts {spec.Name} ({startNumber:x}) while node {other.Id} holds it for another "
                    + $"{(until - Now) / 1e6:F1} ms");
            if (other != host && !spec.ServesBothPartitions && other.Keeper.RunsGuarded(spec.Name))
                throw new InvariantViolationException(
                    "I79", $"node {host.Id} starts {spec.Name} ({startNumber:x}) while node {other.Id} keeps it running");
            if (other != host && !spec.ServesBothPartitions && other.Keeper.RunsTimed(spec.Name))
                throw new InvariantViolationException(
                    "I96", $"node {host.Id} starts {spec.Name} ({startNumber:x}) during its grace on node {other.Id}");
            if (other != host && ExternalWorkloads.Contains(spec.Name) && other.Keeper.Processes.Find(spec.Name) is not null)
                throw new InvariantViolationException(
                    "I123", $"node {host.Id} starts {spec.Name} ({startNumber:x}) while node {other.Id} is still stopping it");
            if (spec.Exclusive && other.Keeper.Processes.Find(spec.Name) is { } process)
                throw new InvariantViolationException(
                    "I51",
                    $"node {host.Id} starts the exclusive resource {spec.Name} ({startNumber:x}) while it runs on node {other.Id} "
                    + $"({process.StartNumber:x}){(other.Keeper.IsUnavailable ? ", whose keeper is frozen or dead" : "")}");
        }
    }

    /// <summary>
    /// Checks I80: a suspended resource continues only if no lease covers it on another node, and a process only if no other node has
    /// started the resource since.
    /// </summary>
    internal void CheckResourceResumes(SimulatedHost host, ResourceSpec spec, LeaseExpiryAction action)
    {
        if (Exemptions.VoidsLeases || spec.ServesBothPartitions) return;
        if (Hosts.FirstOrDefault(other => other != host && other.HoldsResource(spec.Name)) is { } holder)
            throw new InvariantViolationException("I80", $"node {host.Id} resumes {spec.Name} while node {holder.Id} holds it");
        if (action != LeaseExpiryAction.Silence && _lastStarters[spec.Name] is var starter && starter != host)
            throw new InvariantViolationException("I80", $"node {host.Id} resumes {spec.Name}, which node {starter.Id} has started since");
    }

    internal void OnResourceRenamed(SimulatedHost host, ResourceSpec spec) => _lastStarters[spec.Name] = host;
}
