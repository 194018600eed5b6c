using Membership.V1;

namespace Membership.Client;

/// <summary>Tracks the progress of a view or quorum watch, to resume it after a reconnect and to filter out duplicates.</summary>
internal sealed class RevisionCursor(ulong afterRevision)
{
    /// <summary>The last revision returned to the caller, or the one after which the caller asked to resume.</summary>
    public ulong Revision { get; private set; } = afterRevision;

    /// <summary>The incarnation id of the daemon that issued the revision. Empty until known.</summary>
    public string IncarnationId { get; private set; } = "";

    /// <summary>Advances the cursor. Returns false if the response has no record or the record was already returned.</summary>
    /// <param name="incarnationId">The incarnation id in the response, or empty if it has none.</param>
    /// <param name="revision">The revision of the record in the response, or 0 if there is no record.</param>
    public bool TryAdvance(string incarnationId, ulong revision)
    {
        if (incarnationId.Length > 0 && incarnationId != IncarnationId)
        {
            // A restarted daemon counts revisions from 1 again.
            if (IncarnationId.Length > 0) Revision = 0;
            IncarnationId = incarnationId;
        }
        if (revision <= Revision) return false;
        Revision = revision;
        return true;
    }
}

/// <summary>Tracks the progress of a ring subscription, and the message fields that the daemon sends only when they change.</summary>
internal sealed class RingCursor(SubscribeOptions options)
{
    private readonly Dictionary<uint, string> _senderIncarnations = [];
    private string _ringId = "";

    /// <summary>The last position returned to the caller, or the one after which the caller asked to resume.</summary>
    public ulong Position { get; private set; } = options.AfterPosition;

    public string IncarnationId { get; private set; } = options.Boot;

    /// <summary>Creates the request for a new stream and clears the cached fields, which a new stream sends again.</summary>
    public SubscribeRequest CreateResumeRequest()
    {
        _ringId = "";
        _senderIncarnations.Clear();
        return new SubscribeRequest
        {
            AfterPosition = Position,
            Boot = IncarnationId,
            ViewsOnly = options.ViewsOnly,
            HeadersOnly = options.HeadersOnly,
        };
    }

    /// <summary>Returns the new events with omitted fields filled in. Throws if there is a gap before them.</summary>
    public IReadOnlyList<RingEvent> ExtractNewEvents(SubscribeResponse response)
    {
        CheckIncarnation(response);
        var accepted = new List<RingEvent>(response.Events.Count);
        foreach (var ringEvent in response.Events)
        {
            FillOmittedFields(ringEvent);
            if (ringEvent.EventCase is RingEvent.EventOneofCase.Cut)
            {
                if (accepted.Count > 0) _pendingDisconnect = ringEvent.Cut;
                else throw CreateDisconnectException(ringEvent.Cut);
                break;
            }
            if (ringEvent.Position <= Position) continue;
            CheckGap(ringEvent);
            Position = ringEvent.Position;
            accepted.Add(ringEvent);
        }
        return accepted;
    }

    /// <summary>Throws if the daemon disconnected the subscription after the events just returned.</summary>
    public void ThrowIfDisconnected()
    {
        if (_pendingDisconnect is { } cut) throw CreateDisconnectException(cut);
    }

    private Cut? _pendingDisconnect;

    private void CheckIncarnation(SubscribeResponse response)
    {
        if (response.Boot.Length == 0 || response.Boot == IncarnationId) return;
        bool continues = IncarnationId.Length > 0 && Position > 0;
        bool reportsDisconnect = response.Events.Count > 0 && response.Events[0].EventCase is RingEvent.EventOneofCase.Cut;
        if (continues && !reportsDisconnect)
        {
            throw new SubscriptionCutException(
                0, Position, $"The daemon restarted. This subscription missed the events after position {Position} of the previous run.");
        }
        IncarnationId = response.Boot;
    }

    private void CheckGap(RingEvent ringEvent)
    {
        bool isContiguous = Position == 0 || options.ViewsOnly || ringEvent.Position == Position + 1;
        if (isContiguous) return;
        throw new SubscriptionCutException(
            ringEvent.Position - 1, Position,
            $"The daemon skipped to position {ringEvent.Position} after {Position}. This subscription missed the events in between.");
    }

    private void FillOmittedFields(RingEvent ringEvent)
    {
        if (ringEvent.EventCase is not RingEvent.EventOneofCase.Message) return;
        var message = ringEvent.Message;

        if (message.RingId.Length == 0) message.RingId = _ringId;
        else if (message.RingId != _ringId) _senderIncarnations.Clear();
        _ringId = message.RingId;

        if (message.Boot.Length > 0) _senderIncarnations[message.Sender] = message.Boot;
        else if (_senderIncarnations.TryGetValue(message.Sender, out string? incarnationId)) message.Boot = incarnationId;
    }

    private SubscriptionCutException CreateDisconnectException(Cut cut) =>
        new(cut.Resume, Position, $"The daemon disconnected this subscription after position {Position}: {cut.Reason}");
}
