using System.Diagnostics.CodeAnalysis;

namespace Membership.Cpg;

/// <summary>A local session's group membership, tracked from the moment of the join request.</summary>
internal sealed class LocalMembership(uint slot, uint session, string group)
{
    public uint Slot { get; } = slot;

    public uint Session { get; } = session;

    public string Group { get; } = group;

    /// <summary>True if a leave has been submitted but not yet delivered.</summary>
    public bool IsLeaving { get; set; }
}

/// <summary>
/// The memberships that local sessions have requested. Unlike the replicated state, this includes requests not yet delivered.
/// </summary>
internal sealed class LocalMemberships(int max)
{
    private readonly Dictionary<uint, LocalMembership> _bySlot = [];
    private readonly Dictionary<(uint Session, string Group), LocalMembership> _byName = [];
    private readonly Dictionary<uint, HashSet<uint>> _bySession = [];
    private uint _lastSlot;

    /// <summary>True if the membership limit is reached or this incarnation has used up all slot numbers.</summary>
    public bool IsFull => _bySlot.Count >= max || _lastSlot == uint.MaxValue;

    public uint[] FindSlots(string groupPrefix) =>
        [.. _bySlot.Values.Where(each => each.Group.StartsWith(groupPrefix, StringComparison.Ordinal)).Select(each => each.Slot).Order()];

    public bool Contains(uint session, string group) => _byName.ContainsKey((session, group));

    public bool TryGet(uint slot, [NotNullWhen(true)] out LocalMembership? membership) => _bySlot.TryGetValue(slot, out membership);

    /// <summary>Adds a membership with a new, never used slot number.</summary>
    public LocalMembership Add(uint session, string group)
    {
        var membership = new LocalMembership(++_lastSlot, session, group);
        _bySlot.Add(membership.Slot, membership);
        _byName.Add((session, group), membership);
        if (!_bySession.TryGetValue(session, out var slots)) _bySession.Add(session, slots = []);
        slots.Add(membership.Slot);
        return membership;
    }

    /// <summary>Removes a membership after its removal from the replicated state.</summary>
    public void Remove(uint slot)
    {
        if (!_bySlot.Remove(slot, out var membership)) return;
        _byName.Remove((membership.Session, membership.Group));
        var slots = _bySession[membership.Session];
        slots.Remove(slot);
        if (slots.Count == 0) _bySession.Remove(membership.Session);
    }

    /// <summary>Marks all of a session's memberships as leaving and returns the newly marked slots in ascending order.</summary>
    public uint[] MarkSessionLeaving(uint session)
    {
        if (!_bySession.TryGetValue(session, out var slots)) return [];
        uint[] ended = [.. slots.Where(slot => !_bySlot[slot].IsLeaving).Order()];
        foreach (var slot in ended) _bySlot[slot].IsLeaving = true;
        return ended;
    }
}
