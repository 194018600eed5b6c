using Membership.Links;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <content>The faults and actions that a suite can apply to the cluster.</content>
internal sealed partial class ClusterIteration
{
    private const string DuplicationName = "datagram duplication";
    private static readonly string[] LossNames =
        [.. Enumerable.Range(0, 1 + (int)Enum.GetValues<DatagramKind>().Max()).Select(kind => $"loss of {(DatagramKind)kind}")];

    private readonly List<PlannedLoss> _plannedLosses = [];
    private ulong _payloadCounter;

    /// <summary>The network paths that are currently blocked, indexed by sender and receiver position.</summary>
    private bool[,] BlockedPaths { get; }

    /// <summary>Sends a message with a unique payload on the raw ring.</summary>
    public void SendRingMessage(SimulatedHost host, DeliveryLevel level, int bytes = 24) => host.Submit(CreatePayload(bytes), level);

    /// <summary>Sends a message from one of the host's sessions (by default the first) to that session's groups.</summary>
    public void SendToGroups(SimulatedHost host, DeliveryLevel level, int session = 0, int bytes = 24) =>
        host.SendToGroups(session, CreatePayload(bytes), level);

    /// <summary>Crashes a node immediately. After a power loss no TCP connections are closed, so the peers get no tripwire hint.</summary>
    public void Crash(SimulatedHost host, bool isPowerLoss = false)
    {
        host.Crash();
        if (!isPowerLoss) return;
        for (var i = _pending.Count - 1; i >= 0; i--)
        {
            if (_pending[i].Kind == ScheduledEventKind.Hint && _pending[i].Argument >> 8 == host.NodeIndex) _pending.RemoveAt(i);
        }
    }

    /// <summary>Partitions the network. Nodes can communicate only within their own partition.</summary>
    /// <param name="partitions">The partition number of each node, indexed by position.</param>
    public void Partition(params ReadOnlySpan<int> partitions)
    {
        for (var from = 0; from < partitions.Length; from++)
        {
            for (var to = 0; to < partitions.Length; to++) SetPathBlocked(from, to, partitions[from] != partitions[to]);
        }
    }

    /// <summary>Blocks or restores the network path from one node to another, in that direction only.</summary>
    public void SetPathBlocked(int from, int to, bool isBlocked)
    {
        if (from == to || BlockedPaths[from, to] == isBlocked) return;
        BlockedPaths[from, to] = isBlocked;
        World.Network.ChangeLinkBlockCount(from, to, 0, isBlocked ? 1 : -1);
    }

    public void Heal()
    {
        for (var from = 0; from < Hosts.Count; from++)
        {
            for (var to = 0; to < Hosts.Count; to++) SetPathBlocked(from, to, false);
        }
    }

    /// <summary>
    /// Drops one future datagram of a kind, after letting <paramref name="number"/> of them pass. If a target is given, only datagrams to
    /// that node count.
    /// </summary>
    public void DropDatagram(DatagramKind kind, int number, int? target = null)
    {
        _plannedLosses.Add(new PlannedLoss(kind, target) { RemainingToPass = number });
        _actionCounts.TryAdd(LossNames[(int)kind], 0);
    }

    /// <summary>Duplicates the pending datagram with the given index. Does nothing if there is no such datagram.</summary>
    public void DuplicateDatagram(int number)
    {
        _actionCounts.TryAdd(DuplicationName, 0);
        var seen = 0;
        for (var i = 0; i < _pending.Count; i++)
        {
            if (_pending[i] is not { Kind: ScheduledEventKind.Datagram, Datagram: { } datagram } due || seen++ != number) continue;
            _actionCounts[DuplicationName]++;
            World.ReplayDatagram(datagram.SenderIndex, datagram.Link, due.Node, datagram.Bytes);
            return;
        }
    }

    /// <summary>Replaces a node's key file, as an operator would.</summary>
    public static void InstallKeys(SimulatedHost host, params ReadOnlySpan<(byte Id, bool IsActive)> keys)
    {
        var ring = new ClusterKey[keys.Length];
        for (var i = 0; i < keys.Length; i++) ring[i] = new ClusterKey(keys[i].Id, keys[i].IsActive, CreateSecret(keys[i].Id));
        host.ReplaceKeys(ring);
    }

    private static byte[] CreateSecret(byte id)
    {
        if (id == SimulatedCluster.InitialKeys[0].Id) return SimulatedCluster.InitialKeys[0].Secret;
        var secret = new byte[SimulatedCluster.InitialKeys[0].Secret.Length];
        secret.AsSpan().Fill(id);
        return secret;
    }

    /// <summary>Creates a payload that is unique within this iteration.</summary>
    private byte[] CreatePayload(int bytes)
    {
        var payload = new byte[bytes];
        BitConverter.TryWriteBytes(payload, ++_payloadCounter);
        return payload;
    }

    private bool ShouldDrop(SimulatedDatagram datagram, int to)
    {
        if (_plannedLosses.Count == 0) return false;
        var kind = DatagramInspector.GetKind(datagram.Bytes);
        for (var i = 0; i < _plannedLosses.Count; i++)
        {
            var loss = _plannedLosses[i];
            if (loss.Kind != kind || (loss.Target is { } target && target != to) || loss.RemainingToPass-- > 0) continue;
            _plannedLosses.RemoveAt(i);
            _actionCounts[LossNames[(int)kind]]++;
            return true;
        }
        return false;
    }

    /// <summary>A planned loss of one datagram.</summary>
    private sealed class PlannedLoss(DatagramKind kind, int? target)
    {
        public DatagramKind Kind { get; } = kind;

        public int? Target { get; } = target;

        /// <summary>The number of matching datagrams that still pass before one is dropped.</summary>
        public int RemainingToPass { get; set; }
    }
}
