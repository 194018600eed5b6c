namespace Membership.Client;

/// <summary>
/// Decides whether the fast-path reader spins or sleeps while it waits for a response. On a virtual machine, waking a CPU takes as long as
/// the daemon needs to grant a lock.
/// </summary>
/// <remarks>
/// The reader spins only if a request was just sent from its own thread and the previous such response arrived within the limit, so
/// infrequent requests and slow clusters cost no CPU time. Used only by the reader thread.
/// </remarks>
/// <param name="maxSpin">The maximum time to spin. Zero disables spinning.</param>
internal sealed class ResponseSpinPolicy(TimeSpan maxSpin)
{
    private bool _hasSentRequest;
    private bool _lastResponseWithinSpinLimit;

    /// <summary>Starts a wait, noting whether this thread has just sent a request.</summary>
    public void BeginWait(bool hasSentRequest) => _hasSentRequest = hasSentRequest;

    /// <summary>Returns true to keep spinning, or false to block until data arrives.</summary>
    public bool ShouldSpin(TimeSpan waited) => _hasSentRequest && _lastResponseWithinSpinLimit && waited < maxSpin;

    /// <summary>Ends a wait and records whether the response arrived within the spin limit.</summary>
    public void EndWait(TimeSpan waited)
    {
        if (_hasSentRequest) _lastResponseWithinSpinLimit = waited < maxSpin;
    }
}
