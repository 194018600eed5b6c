using Membership.Links;

namespace Membership.Virtual;

/// <content>Checks the fencing invariants with a global view of all hosts at the same instant.</content>
public sealed partial class SimulatedCluster
{
    /// <summary>
    /// After this uptime in nanoseconds, a node may fence nodes that it has never seen. The value allows for a fast clock.
    /// </summary>
    private const long StartupFencingDelay = 100_000_000_000;

    private readonly SortedSet<NodeId> _nodesWithFencingRequest = [];

    internal VirtualFencingOptions? FencingOptions => _options.Fencing;

    public FencingStatistics FencingStatistics =>
        new(
            Hosts.Sum(static host => host.TimesFenced), Hosts.Sum(static host => host.WatchdogResetCount),
            Hosts.Sum(static host => host.Keeper.HungStopCount));

    /// <summary>How often all hosts have been without mains power together.</summary>
    public int PowerCutCount { get; internal set; }

    /// <summary>The maximum time in nanoseconds from power-on until a host's daemon starts.</summary>
    public long MaxBootTime => FencingOptions?.MaxBootTime ?? 0;

    /// <summary>
    /// Whether a node is about to be fenced. That node is assigned no resources until the fencing operation ends, whatever its outcome.
    /// </summary>
    public bool IsFencingInProgress =>
        Hosts.Any(static host => host.Node is { } node && node.Resources.Fencing.Any(static machine => machine.Executor is not null));

    /// <summary>True once fence devices work reliably and resource stops no longer hang.</summary>
    internal bool AreFencingFaultsOver { get; private set; }

    /// <summary>Ends all fencing faults: from now on fence devices work reliably and resource stops do not hang.</summary>
    public void EndFencingFaults()
    {
        AreFencingFaultsOver = true;
        foreach (var host in Hosts)
        {
            host.Outlets?.Repair();
            host.Keeper.EndHungProcesses();
        }
    }

    /// <summary>
    /// Records that an operator has requested fencing of a node, so that it may be fenced even if no resource waits for it.
    /// </summary>
    public void RecordFencingRequest(NodeId node) => _nodesWithFencingRequest.Add(node);

    /// <summary>True if an operator has requested fencing of any node during this run.</summary>
    public bool WasAnyFencingRequested => _nodesWithFencingRequest.Count > 0;

    /// <summary>Returns true if an operator has requested fencing of this node during this run.</summary>
    public bool WasFencingRequested(NodeId node) => _nodesWithFencingRequest.Contains(node);

    /// <summary>Enables the check of I57, which holds while only one partition at a time is quorate.</summary>
    public bool ChecksStartsBeforeFencing { get; set; }

    /// <summary>Enables the check of I60. Set it while nothing but documented maintenance happens to the cluster.</summary>
    public bool IsFaultFree { get; set; }

    /// <summary>Checks the first half of I60: without a fault, no node is fenced.</summary>
    internal void CheckNoFencingWithoutFault(string fencing)
    {
        if (IsFaultFree) throw new InvariantViolationException("I60", $"{fencing} although there was no fault");
    }

    /// <summary>
    /// Checks a node's decision to fence another. I53: a node does not fence the node that fenced it until the two have shared a view
    /// again; otherwise they would fence each other in an endless loop. I55: a node is fenced only if an exclusive resource waits for it or
    /// failed to stop on it, or if the node can be quorate alone.
    /// </summary>
    internal void CheckFencingDecision(SimulatedHost fencer, SimulatedHost target)
    {
        if (WasFencingRequested(target.Id)) return;
        CheckNoFencingWithoutFault($"node {fencer.Id} fences node {target.Id}");
        if (fencer.HasNotRejoinedSinceFencedBy(target) && Now - fencer.PoweredOnAt < StartupFencingDelay)
            throw new InvariantViolationException(
                "I53", $"node {fencer.Id} fences node {target.Id}, which had fenced it, although the two have not shared a view since");
        if (fencer.Node!.Quorum.NodesQuorateAlone.Contains(target.Id)) return;   // not null: the node is the caller
        // Not null: there are devices.
        if (!fencer.NeededFencingSince(Now - (long)(FencingOptions!.PowerOffTimeout * 3).TotalNanoseconds))
            throw new InvariantViolationException("I55", $"node {fencer.Id} fences node {target.Id} although no resource requires it");
    }

    /// <summary>Checks I54: at least one host is not fenced, so that it can power the others on again.</summary>
    internal void CheckNotAllFenced(SimulatedHost fencer, SimulatedHost target)
    {
        // The guarantee assumes that devices act within their timeout.
        if (Hosts.All(static host => host.IsPoweredOffByFencing) && !Hosts.Any(static host => host.Outlets is { HasSwitchedLate: true }))
            throw new InvariantViolationException("I54", $"node {fencer.Id} fenced node {target.Id}, and now all hosts are powered off");
    }
}
