namespace Membership.Keeper;

/// <summary>
/// An auto-reset signal that wakes one thread. A signal set while no thread waits is remembered; repeated signals count as one.
/// </summary>
internal sealed class WakeSignal
{
    private readonly object _gate = new();
    private bool _isSet;

    public void Set()
    {
        lock (_gate)
        {
            _isSet = true;
            Monitor.Pulse(_gate);
        }
    }

    /// <summary>Blocks until the signal is set or <paramref name="milliseconds"/> have elapsed.</summary>
    public void Wait(int milliseconds = Timeout.Infinite)
    {
        lock (_gate)
        {
            if (!_isSet) Monitor.Wait(_gate, milliseconds);
            _isSet = false;
        }
    }
}
