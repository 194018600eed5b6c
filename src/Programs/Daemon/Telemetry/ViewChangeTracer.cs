using System.Diagnostics;
using System.Threading.Channels;
using Membership.Daemon.Metrics;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Daemon.Telemetry;

/// <summary>Emits one trace span for each view change, with the gather, commit and recovery phases as span events.</summary>
internal sealed class ViewChangeTracer(MonotonicClock clock, TimeProvider time)
{
    /// <summary>The name of the view change span.</summary>
    public const string SpanName = "membership.view.install";

    /// <summary>The maximum number of queued events. Further events are dropped, so a span may be incomplete.</summary>
    public const int QueuedEventsMax = 1024;

    private readonly Channel<RingEvent> _events = Channel.CreateBounded<RingEvent>(new BoundedChannelOptions(QueuedEventsMax)
    {
        SingleReader = true,
        AllowSynchronousContinuations = false,
        FullMode = BoundedChannelFullMode.Wait,   // Makes TryWrite fail when the queue is full.
    });
    private readonly List<ActivityEvent> _phases = [];
    private Instant? _viewChangeStartedAt;

    /// <summary>Queues a ring event if it belongs to a view change. Called on the ring thread and never blocks.</summary>
    public void EnqueueRingEvent(RingEvent ringEvent)
    {
        if (ringEvent is RingEvent.View { Value.IsTransitional: false }
            or RingEvent.FromNode { Fact: NodeLogEvent.Ring { Event: TotemLogEvent.Gathering or TotemLogEvent.StateChanged } })
            _events.Writer.TryWrite(ringEvent);
    }

    /// <summary>Turns the queued events into spans until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await _events.Reader.WaitToReadAsync(cancellationToken))
            {
                while (_events.Reader.TryRead(out var ringEvent)) HandleEvent(ringEvent);
            }
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
    }

    private void HandleEvent(RingEvent ringEvent)
    {
        switch (ringEvent)
        {
            case RingEvent.FromNode { Fact: NodeLogEvent.Ring { Event: TotemLogEvent.Gathering gathering } }:
                _viewChangeStartedAt ??= ringEvent.Now;
                AddPhase("gather", ringEvent.Now, new("membership.gather.reason", gathering.Reason.ToString()));
                break;
            case RingEvent.FromNode
            {
                Fact: NodeLogEvent.Ring { Event: TotemLogEvent.StateChanged { To: TotemState.Commit or TotemState.Recovery } changed }
            }:
                AddPhase(changed.To.ToString().ToLowerInvariant(), ringEvent.Now, new("membership.ring.id", changed.Ring.ToString()));
                break;
            case RingEvent.View installed:
                EmitSpan(installed);
                break;
        }
    }

    private void AddPhase(string name, Instant at, KeyValuePair<string, object?> tag)
    {
        if (_phases.Count < QueuedEventsMax) _phases.Add(new ActivityEvent(name, ToWallClock(at), new ActivityTagsCollection([tag])));
    }

    private void EmitSpan(RingEvent.View installed)
    {
        using (var span = CallSpans.Source.CreateActivity(SpanName, ActivityKind.Internal))
        {
            if (span is not null)
            {
                span.SetStartTime(ToWallClock(_viewChangeStartedAt ?? installed.Now).UtcDateTime);
                span.SetTag("membership.view.id", installed.Value.Id.ToString());
                span.SetTag(
                    "membership.view.members", string.Join(',', installed.Value.Members.Select(static member => member.Node.Value)));
                span.Start();
                foreach (var phase in _phases) span.AddEvent(phase);
                span.SetEndTime(ToWallClock(installed.Now).UtcDateTime);
            }
        }
        _phases.Clear();
        _viewChangeStartedAt = null;
    }

    private DateTimeOffset ToWallClock(Instant at) => time.GetUtcNow() - (clock.Now - at);
}
