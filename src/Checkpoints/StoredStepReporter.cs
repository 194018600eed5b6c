using Membership.Links;
using Membership.Totem;

namespace Membership.Checkpoints;

/// <summary>Reports the step that this node's disk has reached to the other members of one view.</summary>
/// <remarks>
/// A member that waits for the step gets it in a datagram, which needs no token. The ring follows later, and makes up for a lost one.
/// </remarks>
internal sealed class StoredStepReporter(RingId ring, ICheckpointEffects effects)
{
    private static readonly TimeSpan MulticastDelay = TimeSpan.FromMilliseconds(20);

    private readonly SortedDictionary<NodeId, ulong> _awaitedSteps = [];
    private readonly SortedDictionary<NodeId, ulong> _sentSteps = [];
    private ulong? _multicastStep;

    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <summary>Notes that another member can answer a request once the step is durable.</summary>
    public void OnAwaited(NodeId member, ulong step) => _awaitedSteps[member] = step;

    /// <param name="urgentStep">The ring gets no delayed report until it has this step, for which all members wait.</param>
    public void Report(Instant now, ulong step, ulong urgentStep)
    {
        if (step <= _multicastStep) return;
        if (_multicastStep is not { } multicast || multicast < urgentStep || now >= NextDeadline)
        {
            (_multicastStep, NextDeadline) = (step, Instant.Never);
            effects.Submit(new CheckpointMessage.Stored(step).Encode(ring), DeliveryLevel.Agreed);
            return;
        }

        if (NextDeadline == Instant.Never) NextDeadline = now + MulticastDelay;
        foreach (var (member, awaited) in _awaitedSteps)
        {
            if (Math.Max(multicast, _sentSteps.GetValueOrDefault(member)) >= Math.Min(step, awaited)) continue;
            _sentSteps[member] = step;
            effects.SendTo(member, new CheckpointMessage.Stored(step).Encode(ring));
        }
    }

    /// <summary>Stops the timer while this node may not report. The next report is then due as if it were new.</summary>
    public void Suspend() => NextDeadline = Instant.Never;
}
