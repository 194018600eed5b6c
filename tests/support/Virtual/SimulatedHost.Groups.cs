using Membership.Cpg;
using Membership.Node;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>Simulates a host's client sessions for process groups: sends their requests and records the events that they receive.</summary>
public sealed partial class SimulatedHost
{
    /// <summary>The number of concurrent client sessions on each host.</summary>
    public const int SessionCount = 3;

    private readonly Dictionary<(int Place, string Group), uint> _groupSlots = [];
    private readonly uint[] _groupSessions = new uint[SessionCount];
    private uint _lastSession;
    private long _joinListExchangeCount;
    private long _abortedJoinListExchangeCount;

    /// <summary>The number of completed join-list exchanges, over all daemon runs of this host.</summary>
    public long JoinListExchangeCount => _joinListExchangeCount + (Node?.Groups.Counters.JoinListExchangeCount ?? 0);

    /// <summary>The number of join-list exchanges that a view change aborted, over all daemon runs of this host.</summary>
    public long AbortedJoinListExchangeCount => _abortedJoinListExchangeCount + (Node?.Groups.Counters.AbortedJoinListExchangeCount ?? 0);

    /// <summary>Makes a client session request to join a group.</summary>
    public void JoinGroup(int sessionIndex, string group)
    {
        if (GetAwakeNode() is not { } node) return;
        var session = _groupSessions[sessionIndex];
        var pid = 1000 + session;
        _world.History.RecordGroupJoinRequest(IncarnationIndex, session, pid, group);
        var joined = node.JoinGroup(LocalTime, session, pid, group, this);
        var isAccepted = joined.Status == GroupRequestStatus.Accepted;
        _world.History.RecordGroupJoinResult(IncarnationIndex, session, pid, group, isAccepted ? joined.Slot : null);
        if (isAccepted) _groupSlots[(sessionIndex, group)] = joined.Slot;
        AfterInput();
    }

    /// <summary>Makes a client session request to leave a group.</summary>
    public void LeaveGroup(int sessionIndex, string group)
    {
        if (GetAwakeNode() is not { } node || !_groupSlots.Remove((sessionIndex, group), out var slot)) return;
        _world.History.RecordGroupLeaveRequest(IncarnationIndex, slot);
        node.LeaveGroup(LocalTime, slot, this);
        AfterInput();
    }

    /// <summary>Kills a session's client process and replaces it with a new session.</summary>
    public void EndSession(int sessionIndex)
    {
        if (GetAwakeNode() is not { } node) return;
        foreach (var key in _groupSlots.Keys.Where(key => key.Place == sessionIndex).ToList()) _groupSlots.Remove(key);
        var ended = _groupSessions[sessionIndex];
        _groupSessions[sessionIndex] = ++_lastSession;
        _world.History.RecordSessionEnd(IncarnationIndex, ended);
        node.EndSession(LocalTime, ended, this);
        AfterInput();
    }

    /// <summary>Makes a client session send a message to each group that it has joined.</summary>
    public void SendToGroups(int sessionIndex, ReadOnlySpan<byte> payload, DeliveryLevel level, bool expectsAnswers = false)
    {
        if (GetAwakeNode() is not { } node) return;
        var hash = KeyedHashCipherSuite.ComputeHash(0, payload);
        foreach (var (key, slot) in _groupSlots)
        {
            if (key.Place != sessionIndex) continue;
            var sent = node.SendToGroup(LocalTime, slot, payload, level, this, expectsAnswers: expectsAnswers);
            if (sent.Status == GroupRequestStatus.Accepted)
                _world.History.RecordGroupSend(IncarnationIndex, sent.Counter, slot, hash, payload.Length, level);
        }
        node.OnSubmitted(LocalTime, this);
        AfterInput();
    }

    /// <summary>Discards the client sessions of the previous daemon run.</summary>
    private void ResetSessions()
    {
        _groupSlots.Clear();
        for (var sessionIndex = 0; sessionIndex < _groupSessions.Length; sessionIndex++)
            _groupSessions[sessionIndex] = (uint)sessionIndex + 1;
        _lastSession = SessionCount;
    }

    /// <summary>
    /// Checks and saves the group counters when the daemon ends. A membership that its own node did not confirm indicates a bug.
    /// </summary>
    private void SaveGroupCounters()
    {
        if (Node is null) return;
        CheckGroupCounters();
        (_joinListExchangeCount, _abortedJoinListExchangeCount) = (JoinListExchangeCount, AbortedJoinListExchangeCount);
    }

    /// <summary>
    /// Checks that no group membership was unconfirmed and no group message was dropped. Correct nodes send nothing that must be dropped,
    /// except leftovers from a short-lived view.
    /// </summary>
    internal void CheckGroupCounters()
    {
        if (Node is not { } node) return;
        var counters = node.Groups.Counters;
        if (counters.UnconfirmedMembershipCount > 0)
            throw new InvariantViolationException(
                "D18", $"node {Id} had {counters.UnconfirmedMembershipCount} group memberships that the member's own node did not confirm");
        foreach (var error in Enum.GetValues<GroupError>())
        {
            if (error is GroupError.StaleJoinList or GroupError.NotSynchronised || counters.GetDroppedCount(error) == 0) continue;
            throw new InvariantViolationException("D18", $"node {Id} dropped {counters.GetDroppedCount(error)} group messages: {error}");
        }
    }

    private MembershipNode? GetAwakeNode()
    {
        if (Node is null || _isLeaving || _world.Now < BusyUntil) return null;
        DetectOversleep();
        return Node;
    }

    void INodeObserver.GroupChanged(GroupChange change)
    {
        CheckDeliveryAfterOversleep(isRegularView: false);
        if (_world.HistoryDistortion?.RecordsGroupChange?.Invoke(this, change) != false)
            _world.History.RecordGroupChange(IncarnationIndex, _world.Now, change);
        if (_world.TraceSink is not null) _world.WriteTraceLine(this, NodeEventFormatter.Format(change));
    }

    void INodeObserver.GroupMessage(in GroupDelivery message, ReadOnlySpan<byte> payload)
    {
        CheckDeliveryAfterOversleep(isRegularView: false);
        _world.History.RecordGroupDelivery(
            IncarnationIndex, _world.Now, message, KeyedHashCipherSuite.ComputeHash(0, payload), payload.Length);
        if (_world.TraceSink is not null) _world.WriteTraceLine(this, NodeEventFormatter.Format(message, payload.Length));
    }

    void INodeObserver.GroupMessageDropped(ulong counter)
    {
        _world.History.RecordGroupMessageDropped(IncarnationIndex, counter);
        _world.WriteTraceLine(this, $"dropped own group message {counter}");
    }
}
