namespace Membership.Daemon.Base;

/// <summary>Collects the waiters to wake at the end of a ring thread iteration. A few waiters with little work run inline, so that a single message reaches its client without a thread switch. The rest run on the thread pool. Used only on the ring thread.</summary>
internal sealed class TurnWakes
{
    /// <summary>The maximum number of waiters run inline per iteration. More would delay the token.</summary>
    private const int HereMax = 16;

    private readonly List<BatchSignal> _light = [];

    /// <summary>Wakes the signal's waiters, either immediately or in the next <see cref="Run"/>.</summary>
    public void Raise(BatchSignal signal)
    {
        if (signal.IsLight is null) signal.Raise();
        else if (!signal.IsListed)
        {
            signal.IsListed = true;
            _light.Add(signal);
        }
    }

    /// <summary>Wakes the deferred waiters. Call this after all of the iteration's events have been published.</summary>
    public void Run()
    {
        for (var i = 0; i < _light.Count; i++)
        {
            var signal = _light[i];
            signal.IsListed = false;
            if (i < HereMax && signal.IsLight is { } isLight && isLight()) signal.RaiseHere();
            else signal.Raise();
        }
        _light.Clear();
    }
}
