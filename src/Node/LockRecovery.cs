using Membership.Links;

namespace Membership.Node;

/// <summary>Tracks the time from an outage that has cost clients their locks until they have had one lease to acquire them again.</summary>
internal struct LockRecovery
{
    /// <summary>Covers the start of the API and the SDK's longest default reconnect delay of 2 s.</summary>
    private static readonly TimeSpan ReconnectTime = TimeSpan.FromSeconds(4);

    private Instant? _endsAt;
    private Instant _clientsReturnBy;
    private bool _awaitsTable;
    private bool _hasRecoveringPeer;

    public readonly bool IsActive => _endsAt is not null;

    public void Begin() => (_endsAt, _awaitsTable) = (Instant.Never, false);

    /// <summary>Without other members, the first table has only the requests of returning clients, and proves nothing.</summary>
    public void BeginAfterRestart(Instant now, bool hasOtherMembers) =>
        (_endsAt, _clientsReturnBy, _awaitsTable) = (Instant.Never, now + ReconnectTime, hasOtherMembers);

    /// <summary>Notes that the other members' table is as incomplete as an own one would be.</summary>
    public void OnPeerRecovering() => _hasRecoveringPeer = true;

    /// <summary>Ends the recovery of a restarted daemon whose first table shows that the other members have kept granting locks.</summary>
    public void OnCurrentTable(bool isInUse)
    {
        if (_awaitsTable && isInUse && !_hasRecoveringPeer) _endsAt = null;
        _awaitsTable = false;
    }

    public void Advance(Instant now, bool grantsLocks, TimeSpan lease)
    {
        if (_endsAt is not { } end) return;
        if (now >= end) _endsAt = null;
        else if (!grantsLocks) _endsAt = Instant.Never;
        else if (end == Instant.Never && now >= _clientsReturnBy) _endsAt = now + lease;
    }
}
