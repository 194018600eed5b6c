using Membership.Links;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <content>The faults and actions that a suite can apply to the cluster.</content>
internal sealed partial class Play
{
    private const string CopyName = "datagram duplication";
    private static readonly string[] LossNames = [.. Enumerable.Range(0, 1 + (int)Enum.GetValues<DatagramKind>().Max()).Select(kind => $"loss of {(DatagramKind)kind}")];

    private readonly List<Loss> _losses = [];
    private ulong _mark;

    /// <summary>The network paths that are currently blocked, indexed by sender and receiver position.</summary>
    private bool[,] Cuts { get; }

    /// <summary>Sends a message with a unique payload on the raw ring.</summary>
    public void Submit(Host host, DeliveryLevel level, int bytes = 24) => host.Submit(Payload(bytes), level);

    /// <summary>Sends a message from one of the host's sessions (by default the first) to that session's groups.</summary>
    public void SendToGroups(Host host, DeliveryLevel level, int session = 0, int bytes = 24) => host.SendToGroups(session, Payload(bytes), level);

    /// <summary>Crashes a node immediately. After a power loss no TCP connections are closed, so the peers get no tripwire hint.</summary>
    public void Crash(Host host, bool isPowerLoss = false)
    {
        host.Crash();
        if (!isPowerLoss) return;
        for (var i = _pending.Count - 1; i >= 0; i--)
        {
            if (_pending[i].Kind == DueKind.Hint && _pending[i].Argument >> 8 == host.Position) _pending.Take(i);
        }
    }

    /// <summary>Partitions the network. Nodes can communicate only within their own partition.</summary>
    /// <param name="sides">The partition number of each node, indexed by position.</param>
    public void Split(params ReadOnlySpan<int> sides)
    {
        for (var from = 0; from < sides.Length; from++)
        {
            for (var to = 0; to < sides.Length; to++) CutPath(from, to, sides[from] != sides[to]);
        }
    }

    /// <summary>Blocks or restores the network path from one node to another, in that direction only.</summary>
    public void CutPath(int from, int to, bool isCut)
    {
        if (from == to || Cuts[from, to] == isCut) return;
        Cuts[from, to] = isCut;
        World.Network.Cut(from, to, 0, isCut ? 1 : -1);
    }

    public void Heal()
    {
        for (var from = 0; from < Hosts.Count; from++)
        {
            for (var to = 0; to < Hosts.Count; to++) CutPath(from, to, false);
        }
    }

    /// <summary>Drops one future datagram of a kind, after letting <paramref name="number"/> of them pass. If a target is given, only datagrams to that node count.</summary>
    public void Lose(DatagramKind kind, int number, int? target = null)
    {
        _losses.Add(new Loss(kind, target) { Left = number });
        _done.TryAdd(LossNames[(int)kind], 0);
    }

    /// <summary>Duplicates the pending datagram with the given index. Does nothing if there is no such datagram.</summary>
    public void Duplicate(int number)
    {
        _done.TryAdd(CopyName, 0);
        var seen = 0;
        for (var i = 0; i < _pending.Count; i++)
        {
            if (_pending[i] is not { Kind: DueKind.Datagram, Datagram: { } datagram } due || seen++ != number) continue;
            _done[CopyName]++;
            World.Replay(datagram.From, datagram.Link, due.Node, datagram.Bytes);
            return;
        }
    }

    /// <summary>Replaces a node's key file, as an operator would.</summary>
    public static void GiveKeys(Host host, params ReadOnlySpan<(byte Id, bool IsActive)> keys)
    {
        var ring = new ClusterKey[keys.Length];
        for (var i = 0; i < keys.Length; i++) ring[i] = new ClusterKey(keys[i].Id, keys[i].IsActive, Secret(keys[i].Id));
        host.ReplaceKeys(ring);
    }

    private static byte[] Secret(byte id)
    {
        if (id == World.FirstKeys[0].Id) return World.FirstKeys[0].Secret;
        var secret = new byte[World.FirstKeys[0].Secret.Length];
        secret.AsSpan().Fill(id);
        return secret;
    }

    /// <summary>Creates a payload that is unique within this iteration.</summary>
    private byte[] Payload(int bytes)
    {
        var payload = new byte[bytes];
        BitConverter.TryWriteBytes(payload, ++_mark);
        return payload;
    }

    private bool OnSent(Datagram datagram, int to)
    {
        if (_losses.Count == 0) return false;
        var kind = Peek.Of(datagram.Bytes);
        for (var i = 0; i < _losses.Count; i++)
        {
            var loss = _losses[i];
            if (loss.Kind != kind || (loss.Target is { } target && target != to) || loss.Left-- > 0) continue;
            _losses.RemoveAt(i);
            _done[LossNames[(int)kind]]++;
            return true;
        }
        return false;
    }

    /// <summary>A planned loss of one datagram.</summary>
    private sealed class Loss(DatagramKind kind, int? target)
    {
        public DatagramKind Kind { get; } = kind;

        public int? Target { get; } = target;

        /// <summary>The number of matching datagrams that still pass before one is dropped.</summary>
        public int Left { get; set; }
    }
}
