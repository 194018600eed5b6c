using Membership.V1;

namespace Membership.Client;

/// <summary>Tracks the progress of a view or quorum watch, to resume it after a reconnect and to filter out duplicates.</summary>
internal sealed class RevisionCursor(ulong afterRevision)
{
    /// <summary>The last revision returned to the caller, or the one after which the caller asked to resume.</summary>
    public ulong Revision { get; private set; } = afterRevision;

    /// <summary>The incarnation id of the daemon that issued the revision. Empty until known.</summary>
    public string Boot { get; private set; } = "";

    /// <summary>Advances the cursor. Returns false if the response has no record or the record was already returned.</summary>
    /// <param name="boot">The incarnation id in the response, or empty if it has none.</param>
    /// <param name="revision">The revision of the record in the response, or 0 if there is no record.</param>
    public bool IsNew(string boot, ulong revision)
    {
        if (boot.Length > 0 && boot != Boot)
        {
            // A restarted daemon counts revisions from 1 again.
            if (Boot.Length > 0) Revision = 0;
            Boot = boot;
        }
        if (revision <= Revision) return false;
        Revision = revision;
        return true;
    }
}

/// <summary>Tracks the progress of a ring subscription, and the message fields that the daemon sends only when they change.</summary>
internal sealed class RingCursor(SubscribeOptions options)
{
    private readonly Dictionary<uint, string> _boots = [];
    private string _ringId = "";

    /// <summary>The last position returned to the caller, or the one after which the caller asked to resume.</summary>
    public ulong Position { get; private set; } = options.AfterPosition;

    public string Boot { get; private set; } = options.Boot;

    /// <summary>Creates the request for a new stream and clears the cached fields, which a new stream sends again.</summary>
    public SubscribeRequest NextRequest()
    {
        _ringId = "";
        _boots.Clear();
        return new SubscribeRequest
        {
            AfterPosition = Position,
            Boot = Boot,
            ViewsOnly = options.ViewsOnly,
            HeadersOnly = options.HeadersOnly,
        };
    }

    /// <summary>Returns the new events with omitted fields filled in. Throws if there is a gap before them.</summary>
    public IReadOnlyList<RingEvent> Accept(SubscribeResponse response)
    {
        CheckBoot(response);
        var accepted = new List<RingEvent>(response.Events.Count);
        foreach (var ringEvent in response.Events)
        {
            Complete(ringEvent);
            if (ringEvent.EventCase is RingEvent.EventOneofCase.Cut)
            {
                if (accepted.Count > 0) _pendingCut = ringEvent.Cut;
                else throw CutException(ringEvent.Cut);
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
    public void ThrowIfCut()
    {
        if (_pendingCut is { } cut) throw CutException(cut);
    }

    private Cut? _pendingCut;

    private void CheckBoot(SubscribeResponse response)
    {
        if (response.Boot.Length == 0 || response.Boot == Boot) return;
        bool continues = Boot.Length > 0 && Position > 0;
        bool saysSo = response.Events.Count > 0 && response.Events[0].EventCase is RingEvent.EventOneofCase.Cut;
        if (continues && !saysSo)
        {
            throw new SubscriptionCutException(0, Position, $"The daemon restarted. This subscription missed the events after position {Position} of the previous run.");
        }
        Boot = response.Boot;
    }

    private void CheckGap(RingEvent ringEvent)
    {
        bool follows = Position == 0 || options.ViewsOnly || ringEvent.Position == Position + 1;
        if (follows) return;
        throw new SubscriptionCutException(
            ringEvent.Position - 1, Position, $"The daemon skipped to position {ringEvent.Position} after {Position}. This subscription missed the events in between.");
    }

    private void Complete(RingEvent ringEvent)
    {
        if (ringEvent.EventCase is not RingEvent.EventOneofCase.Message) return;
        var message = ringEvent.Message;

        if (message.RingId.Length == 0) message.RingId = _ringId;
        else if (message.RingId != _ringId) _boots.Clear();
        _ringId = message.RingId;

        if (message.Boot.Length > 0) _boots[message.Sender] = message.Boot;
        else if (_boots.TryGetValue(message.Sender, out string? boot)) message.Boot = boot;
    }

    private SubscriptionCutException CutException(Cut cut) =>
        new(cut.Resume, Position, $"The daemon disconnected this subscription after position {Position}: {cut.Reason}");
}
