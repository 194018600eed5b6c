using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Activity;

/// <summary>Who is missing, and since when: each absence has a name, the era of the first primary view without the node. Who came back, even for a moment, has another one after that.</summary>
internal sealed class Absences
{
    private readonly SortedSet<NodeId> _lastMembers = [];
    private readonly SortedDictionary<NodeId, ulong> _since = [];
    private ulong _first;   // whoever was never seen is missing since then

    /// <summary>No view has begun since this was made: nobody knows what was before.</summary>
    public bool AreUnknown => _first == 0;

    /// <summary>Names the absence of a node that is no member.</summary>
    public ulong Of(NodeId node) => _since.GetValueOrDefault(node, _first);

    /// <summary>A primary view begins.</summary>
    public void Begin(ulong era, IReadOnlyCollection<NodeId> members)
    {
        if (AreUnknown) _first = era;
        foreach (var gone in _lastMembers.Except(members)) _since[gone] = era;
        foreach (var member in members) _since.Remove(member);
        _lastMembers.Clear();
        _lastMembers.UnionWith(members);
    }

    public void Write(StateWriter writer)
    {
        writer.WriteUInt64(_first);
        writer.WriteNodeIds(_lastMembers);
        writer.WriteUInt16((ushort)_since.Count);
        foreach (var (node, since) in _since)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt64(since);
        }
    }

    public static Absences Read(ref StateReader reader)
    {
        var absences = new Absences { _first = reader.ReadUInt64() };
        absences._lastMembers.UnionWith(reader.ReadNodeIds());
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong)); left > 0; left--) absences._since[reader.ReadNodeId()] = reader.ReadUInt64();
        return absences;
    }
}
