using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <summary>Writes the list of long leases to this node's disk, and knows how far the disks of the view's members have got.</summary>
internal sealed class LongLeaseStorage
{
    private readonly Dictionary<NodeId, LogPosition> _storedByMember = [];
    private (byte[] Record, LogPosition Position)? _writing;
    private bool _needsWrite;
    private LogPosition _stored;
    private LogPosition _acknowledged;
    private LogPosition _awaited;
    private QuorumState? _judgedQuorum;   // the state from which _protected was computed; null after an acknowledgement
    private LogPosition _protected;

    /// <summary>Returns true if every possible quorum includes one of the nodes.</summary>
    public static bool IsInEveryQuorum(IReadOnlyCollection<NodeId> nodes, QuorumState quorum) =>
        quorum.NodesQuorateAlone.All(nodes.Contains) && !quorum.IsQuorumWithout(nodes);

    public void BeginView(IEnumerable<NodeId> members)
    {
        _storedByMember.Clear();
        foreach (var member in members) _storedByMember[member] = default;
        _judgedQuorum = null;
    }

    /// <summary>Notes that the list has changed in a way for which nobody waits.</summary>
    public void RequestWrite() => _needsWrite = true;

    /// <summary>Notes that some daemon waits until the list of the given position is on the members' disks.</summary>
    public void RequestAcknowledgedWrite(LogPosition position) => (_needsWrite, _awaited) = (true, position);

    /// <summary>Returns the record that must be written now, or null. Changes during one write are combined into the next.</summary>
    public byte[]? TakeRecord(Func<LongLeaseList> createList)
    {
        if (!_needsWrite || _writing is not null) return null;
        var list = createList();
        (_needsWrite, _writing) = (false, (list.ToBytes(), list.Position));
        return _writing.Value.Record;
    }

    /// <summary>Returns true if the record is the one that was being written.</summary>
    public bool OnPersisted(ReadOnlySpan<byte> record)
    {
        if (_writing is not { } writing || !record.SequenceEqual(writing.Record)) return false;
        (_writing, _stored) = (null, writing.Position);
        return true;
    }

    /// <summary>Returns the position that this node must report as stored, or null if nobody waits for it.</summary>
    public LogPosition? TakeAcknowledgement() =>
        _awaited.IsAfter(_acknowledged) && _stored.IsAfter(_acknowledged) ? _acknowledged = _stored : null;

    public void OnAcknowledged(NodeId member, LogPosition position)
    {
        if (position.IsAfter(_storedByMember[member])) (_storedByMember[member], _judgedQuorum) = (position, null);
    }

    /// <summary>Returns true if every member has the list of this position, or a later one, on disk.</summary>
    public bool IsStoredByAll(LogPosition position) => !_storedByMember.Values.Any(position.IsAfter);

    /// <summary>
    /// Returns true if every possible quorum includes a node that has the list of this position, or a later one, on disk.
    /// </summary>
    public bool IsStoredInEveryQuorum(LogPosition position, QuorumState quorum)
    {
        if (!ReferenceEquals(quorum, _judgedQuorum)) (_judgedQuorum, _protected) = (quorum, FindProtectedPosition(quorum));
        return !position.IsAfter(_protected);
    }

    private LogPosition FindProtectedPosition(QuorumState quorum)
    {
        HashSet<NodeId> nodes = [];
        foreach (var (node, position) in _storedByMember.OrderByDescending(static pair => (pair.Value.Era, pair.Value.Step)))
        {
            nodes.Add(node);
            if (IsInEveryQuorum(nodes, quorum)) return position;
        }

        return default;
    }
}
