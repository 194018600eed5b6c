using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Activity;

/// <summary>
/// Gives each absence of a node an id: the era of the first primary view without that node. A node that returns, even for a moment, has a
/// new id when it is absent again, so evidence about one absence cannot be applied to the next.
/// </summary>
internal sealed class Absences
{
    private readonly SortedSet<NodeId> _lastMembers = [];
    private readonly SortedDictionary<NodeId, ulong> _since = [];
    private ulong _first;   // the id for nodes that were never members

    /// <summary>True until the first view begins.</summary>
    public bool AreUnknown => _first == 0;

    /// <summary>The members of the last primary view.</summary>
    public IReadOnlyCollection<NodeId> LastMembers => _lastMembers;

    /// <summary>Returns the id of a node's current absence.</summary>
    public ulong Of(NodeId node) => _since.GetValueOrDefault(node, _first);

    /// <summary>Records the start of a primary view.</summary>
    public void Begin(ulong era, IReadOnlyCollection<NodeId> members)
    {
        if (AreUnknown) _first = era;
        foreach (var gone in _lastMembers.Except(members)) _since[gone] = era;
        foreach (var member in members) _since.Remove(member);
        _lastMembers.Clear();
        _lastMembers.UnionWith(members);
    }

    public Absences Copy()
    {
        var copy = new Absences { _first = _first };
        copy._lastMembers.UnionWith(_lastMembers);
        foreach (var (node, since) in _since) copy._since.Add(node, since);
        return copy;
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
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong)); left > 0; left--)
            absences._since[reader.ReadNodeId()] = reader.ReadUInt64();
        return absences;
    }
}
