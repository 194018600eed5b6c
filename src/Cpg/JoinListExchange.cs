using Membership.Totem;

namespace Membership.Cpg;

/// <summary>Collects the join lists at the start of a view. In its join list, each node reports its own group memberships.</summary>
/// <remarks>
/// A malformed list counts as empty, so the exchange still ends and all nodes get the same result. Memory is bounded by
/// <see cref="CpgOptions.MembershipsPerNodeMax"/> entries per node.
/// </remarks>
internal sealed class JoinListExchange
{
    private readonly List<(ViewMember Name, JoinList List)> _lists = [];
    private RingId _ring;
    private int _missingListCount;

    /// <summary>True while an exchange is in progress.</summary>
    public bool IsActive { get; private set; }

    /// <summary>True once the join lists of all view members have arrived.</summary>
    public bool IsComplete => IsActive && _missingListCount == 0;

    public void Begin(View view)
    {
        _ring = view.Id.Ring;
        _lists.Clear();
        foreach (var member in view.Members) _lists.Add((member, new JoinList()));
        _missingListCount = _lists.Count;
        IsActive = true;
    }

    public void End()
    {
        _lists.Clear();
        IsActive = false;
    }

    /// <summary>The view members in ascending order, each with the part of its list received so far.</summary>
    public IReadOnlyList<(ViewMember Name, JoinList List)> ListsByMember => _lists;

    /// <summary>Adds one part of a join list. Returns null on success, or else the reason for rejecting it.</summary>
    public GroupError? AddPart(in Delivery delivery, ReadOnlySpan<byte> message)
    {
        var reader = new GroupMessageReader(message[1..]);
        var flags = reader.ReadByte();
        var part = reader.ReadVarint();
        var ring = reader.ReadRingId();
        if (!reader.HasFailed && ring != _ring) return GroupError.StaleJoinList;
        if (Find(new ViewMember(delivery.Sender, delivery.SenderIncarnation)) is not { IsClosed: false } list)
            return GroupError.StaleJoinList;
        var isLast = flags == GroupWire.LastPartFlag;
        if (reader.HasFailed || flags > GroupWire.LastPartFlag || part != list.Parts.Count || (reader.IsAtEnd && !isLast)
            || !list.TryAdd(reader.Remaining))
        {
            list.Reject();
            _missingListCount--;
            return GroupError.Malformed;
        }

        if (!isLast) return null;
        list.IsClosed = true;
        _missingListCount--;
        return null;
    }

    private JoinList? Find(ViewMember name)
    {
        foreach (var (member, list) in _lists)
        {
            if (member == name) return list;
        }

        return null;
    }
}

/// <summary>One node's memberships, sorted by group name bytes and then by session, stored in the parts in which they arrived.</summary>
internal sealed class JoinList
{
    private readonly byte[] _lastName = new byte[GroupName.BytesMax];
    private int _lastNameLength;
    private uint _lastSession;
    private int _entryCount;

    /// <summary>The bodies of the validated parts.</summary>
    public List<byte[]> Parts { get; } = [];

    /// <summary>True if the last part has arrived or the list was rejected.</summary>
    public bool IsClosed { get; set; }

    /// <summary>Validates a part, including its sort order relative to earlier parts, and stores a copy.</summary>
    public bool TryAdd(ReadOnlySpan<byte> body)
    {
        var reader = new JoinListReader(body);
        while (reader.TryReadNext(out var entry))
        {
            if (++_entryCount > CpgOptions.MembershipsPerNodeMax || !IsAfterLast(reader.CurrentGroupName, entry.Session)) return false;
            reader.CurrentGroupName.CopyTo(_lastName);
            _lastNameLength = reader.CurrentGroupName.Length;
            _lastSession = entry.Session;
        }

        if (reader.HasFailed) return false;
        Parts.Add(body.ToArray());
        return true;
    }

    public void Reject()
    {
        Parts.Clear();
        IsClosed = true;
    }

    private bool IsAfterLast(ReadOnlySpan<byte> name, uint session)
    {
        var order = name.SequenceCompareTo(_lastName.AsSpan(0, _lastNameLength));
        return order > 0 || (order == 0 && session > _lastSession);
    }
}

/// <summary>One membership in a join list.</summary>
internal readonly record struct JoinListEntry(uint Slot, uint Session, uint Pid);

/// <summary>Reads the body of one part of a join list.</summary>
internal ref struct JoinListReader(ReadOnlySpan<byte> body)
{
    private GroupMessageReader _reader = new(body);
    private uint _remainingInGroup;
    private bool _isInvalid;

    /// <summary>The group name of the entry that was read last.</summary>
    public ReadOnlySpan<byte> CurrentGroupName { get; private set; }

    /// <summary>True if the part is malformed.</summary>
    public readonly bool HasFailed => _isInvalid || _reader.HasFailed;

    public bool TryReadNext(out JoinListEntry entry)
    {
        entry = default;
        if (_remainingInGroup == 0)
        {
            if (_reader.IsAtEnd) return false;
            CurrentGroupName = _reader.ReadBytes(_reader.ReadByte());
            _remainingInGroup = _reader.ReadVarint();
            if (_reader.HasFailed || _remainingInGroup == 0 || !GroupName.IsWellFormed(CurrentGroupName)) return MarkFailed();
        }

        _remainingInGroup--;
        entry = new JoinListEntry(_reader.ReadVarint(), _reader.ReadVarint(), _reader.ReadVarint());
        if (_reader.HasFailed || entry.Slot == 0) return MarkFailed();
        return true;
    }

    private bool MarkFailed()
    {
        _isInvalid = true;
        return false;
    }
}

/// <summary>Submits this node's join list in parts of at most <paramref name="partBytes"/> bytes.</summary>
internal sealed class JoinListWriter(RingId ring, int partBytes, ICpgEffects effects)
{
    private const int EntryBytesMax = 3 * GroupWire.VarintBytesMax;

    private readonly byte[] _part = new byte[partBytes];
    private uint _partNumber;
    private int _length;

    /// <returns>The number of parts.</returns>
    public int Write(ProcessGroupState[] groups, NodeGroupMemberships own)
    {
        for (var rank = 0; rank < groups.Length; rank++) groups[rank].SortedIndex = (uint)rank;
        ReplicatedMembership[] memberships = [.. own.MembershipsBySlot.Values];
        Array.Sort(
            Array.ConvertAll(memberships, static membership => ((ulong)membership.Group.SortedIndex << 32) | membership.Member.Session),
            memberships);
        BeginPart();
        for (var start = 0; start < memberships.Length;)
        {
            var end = start + 1;
            while (end < memberships.Length && memberships[end].Group == memberships[start].Group) end++;
            start += WriteGroup(memberships.AsSpan(start, end - start));
        }

        _part[1] = GroupWire.LastPartFlag;
        EndPart();
        return (int)_partNumber;
    }

    /// <summary>Writes as many memberships of one group as fit in the current part, at least one, and returns their number.</summary>
    private int WriteGroup(ReadOnlySpan<ReplicatedMembership> memberships)
    {
        Span<byte> name = stackalloc byte[GroupName.BytesMax];
        name = name[..System.Text.Encoding.UTF8.GetBytes(memberships[0].Group.Name, name)];
        var head = 1 + name.Length + GroupWire.VarintBytesMax;
        if (_part.Length - _length < head + EntryBytesMax)
        {
            EndPart();
            BeginPart();
        }

        var count = Math.Min(memberships.Length, (_part.Length - _length - head) / EntryBytesMax);
        _part[_length++] = (byte)name.Length;
        name.CopyTo(_part.AsSpan(_length));
        _length += name.Length;
        AppendVarint((uint)count);
        foreach (var membership in memberships[..count])
        {
            AppendVarint(membership.Slot);
            AppendVarint(membership.Member.Session);
            AppendVarint(membership.Member.Pid);
        }

        return count;
    }

    private void BeginPart() => _length = GroupWire.WriteJoinListHeader(_part, _partNumber++, ring);

    private void EndPart() => effects.SubmitControl(_part.AsSpan(0, _length));

    private void AppendVarint(uint value) => _length += GroupWire.WriteVarint(_part.AsSpan(_length), value);
}
