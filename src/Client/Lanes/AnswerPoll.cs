namespace Membership.Client;

/// <summary>Says whether the thread that reads a lane looks for an answer again and again, or sleeps. To wake a processor takes a virtual machine as long as a daemon works for a lock.</summary>
/// <remarks>It looks only where a program has just asked on that very thread, and its last such answer came in time. So a program that asks seldom, or whose cluster is slow, costs no processor time. For that thread only.</remarks>
/// <param name="longest">For so long it may look; zero: never.</param>
internal sealed class AnswerPoll(TimeSpan longest)
{
    private bool _hasAsked;
    private bool _wasInTime;

    /// <summary>A wait begins.</summary>
    public void Begin(bool hasAsked) => _hasAsked = hasAsked;

    /// <summary>It looks once more. False: it sleeps until something comes.</summary>
    public bool GoesOn(TimeSpan waited) => _hasAsked && _wasInTime && waited < longest;

    /// <summary>Something has come.</summary>
    public void End(TimeSpan waited)
    {
        if (_hasAsked) _wasInTime = waited < longest;
    }
}
