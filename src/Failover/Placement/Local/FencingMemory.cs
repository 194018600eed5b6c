using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Failover.Local;

/// <summary>The facts that the daemons of one host keep about the nodes that they may have to fence.</summary>
/// <param name="StartedAt">The start of the first of these daemons; <see cref="Instant.Never"/> if there was none.</param>
/// <param name="UnobservedSince">
/// The end of the last daemon that was in a primary view, if the present one has been in none; otherwise <see cref="Instant.Never"/>.
/// </param>
internal sealed record FencingMemory(Instant StartedAt, Instant UnobservedSince, IReadOnlyList<PeerMemory> Peers)
{
    public static FencingMemory None { get; } = new(Instant.Never, Instant.Never, []);

    public void Write(StateWriter writer, HostClock clock)
    {
        clock.Write(writer, StartedAt);
        clock.Write(writer, UnobservedSince);
        writer.WriteUInt16((ushort)Peers.Count);
        foreach (var peer in Peers) peer.Write(writer, clock);
    }

    public static FencingMemory Read(ref StateReader reader, HostClock clock)
    {
        var (startedAt, unobservedSince) = (clock.Read(ref reader), clock.Read(ref reader));
        var peers = new PeerMemory[reader.ReadCount(sizeof(ulong))];
        for (var i = 0; i < peers.Length; i++) peers[i] = PeerMemory.Read(ref reader, clock);
        return new FencingMemory(startedAt, unobservedSince, peers);
    }
}

/// <summary>The fencing facts about one node.</summary>
/// <param name="IsMet">The node has been in a primary view with this one.</param>
/// <param name="Partition">The node's present absence, or null.</param>
/// <param name="WrongDevices">The <see cref="FenceTarget.Devices"/> that have reported "off" for the running node, or null.</param>
internal sealed record PeerMemory(NodeId Node, bool IsMet, PairRanks Ranks, Partition? Partition, string? WrongDevices)
{
    public void Write(StateWriter writer, HostClock clock)
    {
        writer.WriteNodeId(Node);
        writer.WriteBoolean(IsMet);
        writer.WriteByte((byte)Ranks.Own);
        writer.WriteByte((byte)Ranks.Peer);
        writer.WriteBoolean(Partition is not null);
        Partition?.Write(writer, clock);
        writer.WriteStrings(WrongDevices is null ? [] : [WrongDevices]);
    }

    public static PeerMemory Read(ref StateReader reader, HostClock clock) => new(
        reader.ReadNodeId(), reader.ReadBoolean(), new PairRanks((NodeRank)reader.ReadByte(), (NodeRank)reader.ReadByte()),
        reader.ReadBoolean() ? Local.Partition.Read(ref reader, clock) : null, reader.ReadStrings().FirstOrDefault());
}
