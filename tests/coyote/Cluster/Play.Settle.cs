using Membership.Invariants;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <content>The final phase of an iteration: faults stop, events run in time order, and the cluster must converge.</content>
internal sealed partial class Play
{
    /// <summary>The convergence deadline in nanoseconds. It covers 3 x (token + consensus timeout), a merge, and the hold-down of a flapping node.</summary>
    private const long SettleMax = 20_000_000_000;

    private const int StepsPerLook = 4;

    /// <summary>The stability period in nanoseconds. Two token timeouts are long enough for any stale timer to fire.</summary>
    private const long CalmTime = 2_000_000_000;

    /// <summary>Whether failing disks keep failing during the final phase. A node that does not need to write must not be blocked by its disk.</summary>
    public bool DisksStayBroken { get; set; }

    /// <summary>An action to run once the cluster has converged, for example to undo operator commands that would keep it from reaching a steady state.</summary>
    public Action? WhenTogether { get; set; }

    /// <summary>Ends all faults and starts all nodes. Then checks that within a bounded time all nodes share one quorate view, agree on the groups and have delivered every accepted message, and that the cluster then stays stable.</summary>
    public void Settle()
    {
        EndFaults();
        var deadline = World.Now + SettleMax;
        Pass(2 * (long)World.LinkDown.TotalNanoseconds); // Silence that began during the faults can still trigger failure detection. The stable period (I15) starts after that.
        var last = new LastWords(this);
        for (var looks = 0; !(looks % StepsPerLook == 0 && IsSettled() && last.AreHeard()); looks++)
        {
            StartStopped();
            if (_pending.Count == 0 || _pending.NextAt > deadline)
            {
                _exploration.Assert(false, $"I14: the cluster has not converged {SettleMax / 1_000_000_000} s of virtual time after the faults ended: {Unsettled()}");
                return;
            }
            DoNext();
        }
        var calmSince = World.Now;
        if (WhenTogether is { } words) Guarded(words);
        Pass(CalmTime);
        Finish(calmSince);
    }

    /// <summary>Advances virtual time and runs the pending events in time order. Stops early when <paramref name="isEnough"/> returns true.</summary>
    public void Pass(long nanoseconds, Func<bool>? isEnough = null)
    {
        for (var end = World.Now + nanoseconds; _pending.Count > 0 && _pending.NextAt <= end && isEnough?.Invoke() != true;) DoNext();
    }

    private void DoNext()
    {
        var due = _pending.Pop();
        if (World.IsVoid(due)) return;
        StepsOfSettling++;
        Do(due);
    }

    /// <summary>Runs the checks on the complete history. Requires that no messages are in flight, the cluster has converged, and no fault has occurred since <paramref name="calmSince"/>.</summary>
    private void Finish(long calmSince)
    {
        foreach (var host in Hosts)
        {
            Guarded(host.CheckGroupCounters);
            Guarded(host.CheckQuorumAtRest);
            Guarded(host.CheckResourcesAtRest);
            Guarded(host.CheckLocksAtRest);
            World.History.Ended(host.Incarnation, World.Now);
        }
        World.History.Finish(new HistoryEnding { IsQuiesced = true, CalmSince = calmSince, Cliques = [[.. Hosts.Select(host => host.Incarnation)]] });
        Judge();
    }

    private void EndFaults()
    {
        _losses.Clear();
        Heal();
        foreach (var host in Hosts)
        {
            host.DiskFails &= DisksStayBroken;
            Guarded(host.Resume);
        }
        StartStopped();
    }

    /// <summary>Starts every stopped node, as a service manager would. This includes nodes that shut down deliberately.</summary>
    private void StartStopped()
    {
        foreach (var host in Hosts)
        {
            if (!host.IsRunning) Guarded(() => host.Start(hasDisk: true));
        }
    }

    /// <summary>A flush barrier. After convergence each node sends one more safe message. Once every node has delivered all of these, no earlier message is still in flight.</summary>
    private sealed class LastWords
    {
        private readonly Play _play;
        private readonly ulong[] _counters;
        private readonly ulong[] _heard;
        private ViewId? _saidIn;

        public LastWords(Play play)
        {
            _play = play;
            (_counters, _heard) = (new ulong[play.Hosts.Count], new ulong[play.Hosts.Count]);
            play.World.Heard = Hear;
        }

        public bool AreHeard()
        {
            var view = _play.Hosts[0].View!.Id; // The cluster has converged, so there is a view.
            if (_saidIn != view)
            {
                _saidIn = view;
                Array.Clear(_heard);
                foreach (var host in _play.Hosts) _counters[host.Position] = host.Submit(_play.Payload(8), DeliveryLevel.Safe).Counter;
            }
            var all = (1UL << _heard.Length) - 1;
            return Array.TrueForAll(_heard, heard => heard == all);
        }

        private void Hear(Host host, in Delivery delivery)
        {
            var sender = _play.World.Nodes.Position(delivery.Sender);
            if (_saidIn is not null && delivery.Counter == _counters[sender]) _heard[host.Position] |= 1UL << sender;
        }
    }

    private bool IsSettled()
    {
        if (Hosts[0].View is not { } view || view.Members.Count != Hosts.Count) return false;
        foreach (var host in Hosts)
        {
            if (host.IsLeaving || host.Node is not { } node || host.View is not { } own || own.Id != view.Id || !IsAtRest(node)) return false;
        }
        return true;
    }

    private static bool IsAtRest(Membership.Node.MembershipNode node) =>
        node.State == TotemState.Operational && node.QueuedMessages == 0 && !node.Groups.IsSynchronising && !node.Quorum.IsSynchronizing && node.Quorum.IsQuorate;

    private string Unsettled() => string.Join("; ", Hosts.Select(host => host.Node is not { } node ? $"{host.Id} is down"
        : $"{host.Id} is {Node.Describe.EnumName(node.State)} in {(host.View is { } view ? $"({string.Join(',', view.Members.Select(member => member.Node))})" : "no view")}, " +
          $"{node.QueuedMessages} messages queued, groups {(node.Groups.IsSynchronising ? "synchronizing" : "synchronized")}, quorum {(node.Quorum.IsSynchronizing ? "synchronizing" : node.Quorum.IsQuorate ? "yes" : "MISSING")}"));

    /// <summary>Hashes the observable cluster state: protocol phases, views, quorum states, queue lengths and pending events. The hash measures coverage; equal hashes do not prove equal states.</summary>
    private ulong Fingerprint()
    {
        var hash = 0xCBF29CE484222325UL;
        foreach (var host in Hosts)
        {
            if (host.Node is not { } node)
            {
                hash = Mixed(hash, ulong.MaxValue);
                continue;
            }
            var view = host.View;
            hash = Mixed(hash, (ulong)node.State | ((ulong)(view?.Members.Count ?? 0) << 8) | ((ulong)Math.Min(node.QueuedMessages, 15) << 16) |
                (node.Quorum.IsQuorate ? 1UL << 24 : 0) | (node.Quorum.IsSynchronizing ? 1UL << 25 : 0) | (node.Groups.IsSynchronising ? 1UL << 26 : 0) |
                (host.IsLeaving ? 1UL << 27 : 0) | (World.Now < host.BusyUntil ? 1UL << 28 : 0));
            hash = Mixed(hash, view?.Id.Ring.Sequence ?? 0);
        }
        var underWay = 0UL;
        for (var i = 0; i < _pending.Count; i++)
        {
            ref readonly var due = ref _pending[i];
            var what = due.Datagram is { } datagram ? (ulong)Peek.Of(datagram.Bytes) : 200 + (ulong)due.Kind;
            if (what != (ulong)DatagramKind.Heartbeat) underWay += Mixed(what, (ulong)due.Node);
        }
        return Mixed(hash, underWay);
    }

    private static ulong Mixed(ulong hash, ulong value)
    {
        hash = (hash ^ value) * 0x9E3779B97F4A7C15;
        return hash ^ (hash >> 29);
    }
}
