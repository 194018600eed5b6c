using Membership.V1;

namespace Membership.Client;

/// <summary>Tracks the progress of a group watch, to resume it after a reconnect and to filter out duplicates.</summary>
internal sealed class GroupWatchCursor(string group, GroupWatchOptions options)
{
    private string _ringId = "";
    private bool _isAwaitingFirstResponse;      // No response has arrived on the current stream yet.
    private bool _hasReceivedResponse;     // A response has arrived on this stream or an earlier one.
    private Cut? _pendingDisconnect;

    /// <summary>The last position returned to the caller, or the one after which the caller asked to resume.</summary>
    public ulong Position { get; private set; } = options.AfterPosition;

    /// <summary>The incarnation id of the daemon that issued the position. Empty until known.</summary>
    public string IncarnationId { get; private set; } = options.Boot;

    /// <summary>Creates the request for a new stream and clears the cached ring id, which a new stream sends again.</summary>
    public WatchGroupRequest CreateResumeRequest()
    {
        (_ringId, _isAwaitingFirstResponse) = ("", true);
        return new WatchGroupRequest { Group = group, Payloads = !options.HeadersOnly, AfterPosition = Position, Boot = IncarnationId };
    }

    /// <summary>Returns the new updates with omitted fields filled in. Throws if there is a gap before them.</summary>
    public IReadOnlyList<GroupUpdate> ExtractNewUpdates(WatchGroupResponse response)
    {
        CheckContinuity(response);
        var accepted = new List<GroupUpdate>(response.Events.Count);
        int hashes = 0;
        foreach (var groupEvent in response.Events)
        {
            if (groupEvent.EventCase is GroupEvent.EventOneofCase.Cut)
            {
                if (accepted.Count > 0) _pendingDisconnect = groupEvent.Cut;
                else throw CreateDisconnectException(groupEvent.Cut);
                break;
            }
            bool hasHash = groupEvent.EventCase is GroupEvent.EventOneofCase.Message && hashes < response.Sha256.Count;
            if (ToUpdate(groupEvent, hasHash ? response.Sha256[hashes++].Memory : default) is not { } update) continue;
            bool isBeginning = !_hasReceivedResponse && Position == 0;
            _hasReceivedResponse = true;
            if (!isBeginning && update.StreamPosition <= Position) continue;
            Position = update.StreamPosition;
            accepted.Add(update);
        }
        _hasReceivedResponse = true;
        return accepted;
    }

    /// <summary>Throws if the daemon disconnected the watch after the updates just returned.</summary>
    public void ThrowIfDisconnected()
    {
        if (_pendingDisconnect is { } cut) throw CreateDisconnectException(cut);
    }

    private GroupUpdate? ToUpdate(GroupEvent groupEvent, ReadOnlyMemory<byte> sha256)
    {
        switch (groupEvent.EventCase)
        {
            case GroupEvent.EventOneofCase.Membership:
                return GroupEventConverter.ToMembersChanged(groupEvent, default);
            case GroupEvent.EventOneofCase.Message:
                if (groupEvent.Message.RingId.Length > 0) _ringId = groupEvent.Message.RingId;
                return GroupEventConverter.ToMessage(groupEvent, _ringId, sha256);
            default:
                return null;   // An unknown event type from a newer daemon.
        }
    }

    private void CheckContinuity(WatchGroupResponse response)
    {
        bool isFirst = _isAwaitingFirstResponse;
        _isAwaitingFirstResponse = false;
        if (isFirst && _hasReceivedResponse && Position == 0)
            throw new SubscriptionCutException(
                0, 0,
                $"The connection was lost before the daemon had assigned a position to resume from. "
                + $"The watch of group {group} missed the events since then.");
        if (response.Boot.Length == 0) return;
        if (IncarnationId.Length > 0 && IncarnationId != response.Boot)
            throw new SubscriptionCutException(
                0, Position, $"The daemon restarted. This watch missed the events after position {Position} of the previous run.");
        IncarnationId = response.Boot;
    }

    private SubscriptionCutException CreateDisconnectException(Cut cut) =>
        new(cut.Resume, Position, $"The daemon disconnected the watch of group {group} after position {Position}: {cut.Reason}");
}
