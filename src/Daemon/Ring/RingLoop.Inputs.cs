using Membership.Links;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Daemon.Ring;

/// <content>
/// The steps that surround every input to the node. Before an input, an expired witness grant is revoked. The node cannot do that itself, because its clock stops while the host is suspended and the witness's clock does not.
/// After an input, its CPU time is recorded. Only this thread forwards the token, so a slow input delays the whole ring.
/// </content>
internal sealed partial class RingLoop
{
    private readonly InputMeter _meter = new();
    private TimeSpan _linkDown;
    private Instant _votesEnd = Instant.Never;   // Measured on the BootClock.

    /// <summary>Passes the witness's latest response to the node. See <see cref="RingHost.TellWitnessAsync"/>.</summary>
    public void TellWitness(WitnessAnswer? answer, Instant until)
    {
        var isGranted = answer is { IsGranted: true };
        _votesEnd = isGranted ? until : Instant.Never;
        _node.OnWitness(_now, isGranted ? answer! with { Until = _now + (until - BootClock.Now) } : answer, this);   // A grant implies a non-null response.
    }

    private void BeginInput()
    {
        _now = _clock.Now;
        if (_votesEnd != Instant.Never && BootClock.Now >= _votesEnd) TellWitness(null, Instant.Never);
        _meter.Begin(_now);
    }

    /// <summary>Finishes measuring an input and returns the time at which it ended.</summary>
    private Instant EndInput()
    {
        var ended = _clock.Now;
        if (_meter.End(ended) is { } processor) TellTime(Describe.Of(_node.LastInput), processor);
        return ended;
    }

    /// <summary>Finishes measuring a command. A command that gave the node no input is recorded as a query.</summary>
    private void EndCommand()
    {
        if (_meter.End(_clock.Now) is { } processor) TellTime(_node.LastInput.At == _now ? Describe.Of(_node.LastInput) : "query", processor);
    }

    private void TellTime(string input, TimeSpan processor)
    {
        _observer.InputTook(input, processor, _now);
        if (processor > _linkDown / 3) OnFact(new RingHostFact.SlowInput(input, processor, _linkDown));
    }
}
