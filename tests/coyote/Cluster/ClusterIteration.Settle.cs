using Membership.Invariants;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <content>The final phase of an iteration: faults stop, events run in time order, and the cluster must converge.</content>
internal sealed partial class ClusterIteration
{
    /// <summary>
    /// The convergence deadline in nanoseconds. It covers 3 x (token + consensus timeout), a merge, and the hold-down of a flapping node.
    /// </summary>
    private const long ConvergenceTimeout = 20_000_000_000;

    private const int StepsPerConvergenceCheck = 4;

    /// <summary>The stability period in nanoseconds. Two token timeouts are long enough for any stale timer to fire.</summary>
    private const long StabilityPeriodNs = 2_000_000_000;

    /// <summary>
    /// Whether failing disks keep failing during the final phase. A node that does not need to write must not be blocked by its disk.
    /// </summary>
    public bool DisksStayBroken { get; set; }

    /// <summary>
    /// An action to run once the cluster has converged, for example to undo operator commands that would keep it from reaching a steady
    /// state.
    /// </summary>
    public Action? OnConverged { get; set; }

    /// <summary>
    /// Ends all faults and starts all nodes. Then checks that within a bounded time all nodes share one quorate view, agree on the groups
    /// and have delivered every accepted message, and that the cluster then stays stable.
    /// </summary>
    public void HealAndAwaitConvergence()
    {
        EndFaults();
        var deadline = World.Now + ConvergenceTimeout;
        // Silence that began during the faults can still trigger failure detection. The stable period (I15) starts after that.
        AdvanceTime(2 * (long)World.LinkDownTimeout.TotalNanoseconds);
        var barrier = new FlushBarrier(this);
        for (var steps = 0; !(steps % StepsPerConvergenceCheck == 0 && HasConverged() && barrier.IsComplete()); steps++)
        {
            StartStoppedNodes();
            if (_pending.Count == 0 || _pending.NextEventTime > deadline)
            {
                _exploration.Assert(
                    false,
                    $"I14: the cluster has not converged {ConvergenceTimeout / 1_000_000_000} s of virtual time after the faults ended: "
                    + $"{DescribeNodeStates()}");
                return;
            }
            RunNextEvent();
        }
        var stableSince = World.Now;
        if (OnConverged is { } onConverged) RunAndCheckInvariants(onConverged);
        AdvanceTime(StabilityPeriodNs);
        CheckFinalHistory(stableSince);
    }

    /// <summary>
    /// Advances virtual time and runs the pending events in time order. Stops early when <paramref name="until"/> returns true.
    /// </summary>
    public void AdvanceTime(long nanoseconds, Func<bool>? until = null)
    {
        for (var end = World.Now + nanoseconds; _pending.Count > 0 && _pending.NextEventTime <= end && until?.Invoke() != true;)
            RunNextEvent();
    }

    private void RunNextEvent()
    {
        var due = _pending.Pop();
        if (World.IsEventObsolete(due)) return;
        UnexploredStepCount++;
        RunEvent(due);
    }

    /// <summary>
    /// Runs the checks on the complete history. Requires that no messages are in flight, the cluster has converged, and no fault has
    /// occurred since <paramref name="stableSince"/>.
    /// </summary>
    private void CheckFinalHistory(long stableSince)
    {
        foreach (var host in Hosts)
        {
            RunAndCheckInvariants(host.CheckGroupCounters);
            RunAndCheckInvariants(host.CheckQuorumAtRest);
            RunAndCheckInvariants(host.CheckResourcesAtRest);
            RunAndCheckInvariants(host.CheckLocksAtRest);
            World.History.RecordEndOfObservation(host.IncarnationIndex, World.Now);
        }
        World.History.RunFinalChecks(new HistoryEnding
        {
            IsQuiesced = true,
            StableSince = stableSince,
            ConnectedPartitions = [[.. Hosts.Select(host => host.IncarnationIndex)]],
        });
        CheckInvariants();
    }

    private void EndFaults()
    {
        _plannedLosses.Clear();
        Heal();
        foreach (var host in Hosts)
        {
            host.DiskFails &= DisksStayBroken;
            RunAndCheckInvariants(host.ResumeDaemon);
        }
        StartStoppedNodes();
    }

    /// <summary>Starts every stopped node, as a service manager would. This includes nodes that shut down deliberately.</summary>
    private void StartStoppedNodes()
    {
        foreach (var host in Hosts)
        {
            if (!host.IsRunning) RunAndCheckInvariants(() => host.Start(hasDisk: true));
        }
    }

    /// <summary>
    /// A flush barrier. After convergence each node sends one more safe message. Once every node has delivered all of these, no earlier
    /// message is still in flight.
    /// </summary>
    private sealed class FlushBarrier
    {
        private readonly ClusterIteration _run;
        private readonly ulong[] _counters;
        private readonly ulong[] _deliveredFrom;
        private ViewId? _sentInView;

        public FlushBarrier(ClusterIteration run)
        {
            _run = run;
            (_counters, _deliveredFrom) = (new ulong[run.Hosts.Count], new ulong[run.Hosts.Count]);
            run.World.DeliveryObserved = OnDelivered;
        }

        public bool IsComplete()
        {
            var view = _run.Hosts[0].LastRegularView!.Id; // The cluster has converged, so there is a view.
            if (_sentInView != view)
            {
                _sentInView = view;
                Array.Clear(_deliveredFrom);
                foreach (var host in _run.Hosts) _counters[host.NodeIndex] = host.Submit(_run.CreatePayload(8), DeliveryLevel.Safe).Counter;
            }
            var all = (1UL << _deliveredFrom.Length) - 1;
            return Array.TrueForAll(_deliveredFrom, senders => senders == all);
        }

        private void OnDelivered(SimulatedHost host, in Delivery delivery)
        {
            var sender = _run.World.Nodes.GetPosition(delivery.Sender);
            if (_sentInView is not null && delivery.Counter == _counters[sender]) _deliveredFrom[host.NodeIndex] |= 1UL << sender;
        }
    }

    private bool HasConverged()
    {
        if (Hosts[0].LastRegularView is not { } view || view.Members.Count != Hosts.Count) return false;
        foreach (var host in Hosts)
        {
            if (host.IsLeaving || host.Node is not { } node || host.LastRegularView is not { } own || own.Id != view.Id || !IsIdle(node))
                return false;
        }
        return true;
    }

    private static bool IsIdle(Membership.Node.MembershipNode node) =>
        node.RingState == TotemState.Operational && node.QueuedMessages == 0 && !node.Groups.IsExchangingJoinLists
        && !node.Quorum.IsSynchronizing && node.Quorum.IsQuorate;

    private string DescribeNodeStates() => string.Join("; ", Hosts.Select(host => host.Node is not { } node ? $"{host.Id} is down"
        : $"{host.Id} is {Node.NodeEventFormatter.FormatEnumName(node.RingState)} in "
          + $"{(host.LastRegularView is { } view ? $"({string.Join(',', view.Members.Select(member => member.Node))})" : "no view")}, " +
          $"{node.QueuedMessages} messages queued, groups {(node.Groups.IsExchangingJoinLists ? "synchronizing" : "synchronized")}, "
          + $"quorum {(node.Quorum.IsSynchronizing ? "synchronizing" : node.Quorum.IsQuorate ? "yes" : "MISSING")}"));

    /// <summary>
    /// Hashes the observable cluster state: protocol phases, views, quorum states, queue lengths and pending events. The hash measures
    /// coverage; equal hashes do not prove equal states.
    /// </summary>
    private ulong HashClusterState()
    {
        var hash = 0xCBF29CE484222325UL;
        foreach (var host in Hosts)
        {
            if (host.Node is not { } node)
            {
                hash = Mix(hash, ulong.MaxValue);
                continue;
            }
            var view = host.LastRegularView;
            hash = Mix(
                hash, (ulong)node.RingState | ((ulong)(view?.Members.Count ?? 0) << 8) | ((ulong)Math.Min(node.QueuedMessages, 15) << 16) |
                    (node.Quorum.IsQuorate ? 1UL << 24 : 0) | (node.Quorum.IsSynchronizing ? 1UL << 25 : 0) |
                    (node.Groups.IsExchangingJoinLists ? 1UL << 26 : 0) |
                    (host.IsLeaving ? 1UL << 27 : 0) | (World.Now < host.BusyUntil ? 1UL << 28 : 0));
            hash = Mix(hash, view?.Id.Ring.Sequence ?? 0);
        }
        var pendingHash = 0UL;
        for (var i = 0; i < _pending.Count; i++)
        {
            ref readonly var due = ref _pending[i];
            var kind = due.Datagram is { } datagram ? (ulong)DatagramInspector.GetKind(datagram.Bytes) : 200 + (ulong)due.Kind;
            if (kind != (ulong)DatagramKind.Heartbeat) pendingHash += Mix(kind, (ulong)due.Node);
        }
        return Mix(hash, pendingHash);
    }

    private static ulong Mix(ulong hash, ulong value)
    {
        hash = (hash ^ value) * 0x9E3779B97F4A7C15;
        return hash ^ (hash >> 29);
    }
}
