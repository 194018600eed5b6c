using Membership.Links;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Daemon.Ring;

/// <content>
/// The steps that surround every input to the node. Before an input, an expired witness grant is revoked. The node cannot do that itself,
/// because its clock stops while the host is suspended and the witness's clock does not. After an input, its CPU time is recorded. Only
/// this thread forwards the token, so a slow input delays the whole ring.
/// </content>
internal sealed partial class RingLoop
{
    private readonly InputCpuMeter _inputCpuMeter = new();
    private TimeSpan _linkDownTimeout;
    private Instant _witnessGrantExpiry = Instant.Never;   // Measured on the SuspendAwareClock.

    /// <summary>Passes the witness's latest response to the node. See <see cref="RingHost.ReportWitnessResponseAsync"/>.</summary>
    public void ReportWitnessResponse(WitnessResponse? response, Instant grantExpiry)
    {
        var isGranted = response is { IsGranted: true };
        _witnessGrantExpiry = isGranted ? grantExpiry : Instant.Never;
        // A grant implies a non-null response.
        _node.OnWitness(_now, isGranted ? response! with { ExpiresAt = _now + (grantExpiry - SuspendAwareClock.Now) } : response, this);
    }

    private void BeginNodeInput()
    {
        _now = _clock.Now;
        if (_witnessGrantExpiry != Instant.Never && SuspendAwareClock.Now >= _witnessGrantExpiry)
            ReportWitnessResponse(null, Instant.Never);
        _inputCpuMeter.Begin(_now);
    }

    /// <summary>Finishes measuring an input and returns the time at which it ended.</summary>
    private Instant EndNodeInput()
    {
        var ended = _clock.Now;
        if (_inputCpuMeter.End(ended) is { } cpuTime) ReportInputCpuTime(NodeEventFormatter.Format(_node.LastInput), cpuTime);
        return ended;
    }

    /// <summary>Finishes measuring a command. A command that gave the node no input is recorded as a query.</summary>
    private void EndCommand()
    {
        if (_inputCpuMeter.End(_clock.Now) is { } cpuTime)
            ReportInputCpuTime(_node.LastInput.At == _now ? NodeEventFormatter.Format(_node.LastInput) : "query", cpuTime);
    }

    private void ReportInputCpuTime(string input, TimeSpan cpuTime)
    {
        _observer.OnInputMeasured(input, cpuTime, _now);
        if (cpuTime > _linkDownTimeout / 3) OnHostEvent(new RingHostEvent.SlowInput(input, cpuTime, _linkDownTimeout));
    }
}
