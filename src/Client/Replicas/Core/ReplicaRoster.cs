namespace Membership.Client.Replicas;

/// <summary>The other members of the group: which replica each is, and whether it still answers heartbeats.</summary>
internal sealed class ReplicaRoster
{
    private readonly SortedDictionary<Member, Peer> _peers = [];

    /// <summary>The latest heartbeat of each replica that is present and not late.</summary>
    public IEnumerable<ReplicaMessage.Heartbeat> Responsive =>
        _peers.Values.Where(static peer => !peer.IsLate).Select(static peer => peer.Heartbeat).OfType<ReplicaMessage.Heartbeat>();

    /// <summary>The replicas in the group, including the late ones.</summary>
    public IEnumerable<ReplicaEntry> Connected => _peers.Values.Select(static peer => peer.Heartbeat?.Sender).OfType<ReplicaEntry>();

    /// <summary>Whether every member has introduced itself or is late, so that the missing replicas are known.</summary>
    public bool IsComplete => _peers.Values.All(static peer => peer.Heartbeat is not null || peer.IsLate);

    public bool IsResponsive(ReplicaId id) => Responsive.Any(heartbeat => heartbeat.Sender.Id == id);

    public bool IsConnected(ReplicaId id) => Connected.Any(replica => replica.Id == id);

    public void Add(Member member) => _peers.TryAdd(member, new Peer());

    /// <summary>Removes a member. Returns its replica, or null if it has not introduced itself.</summary>
    public ReplicaId? Remove(Member member) => _peers.Remove(member, out var peer) ? peer.Heartbeat?.Sender.Id : null;

    public void Clear() => _peers.Clear();

    public void OnHeard(Member member, ReplicaMessage message)
    {
        if (!_peers.TryGetValue(member, out var peer)) return;
        peer.SilentRounds = 0;
        if (message is ReplicaMessage.Heartbeat heartbeat) peer.Heartbeat = heartbeat;
    }

    public void OnRound()
    {
        foreach (var peer in _peers.Values) peer.SilentRounds++;
    }

    private sealed class Peer
    {
        public ReplicaMessage.Heartbeat? Heartbeat { get; set; }

        public long SilentRounds { get; set; }

        public bool IsLate => SilentRounds >= ReplicaLimits.LateRounds;
    }
}
