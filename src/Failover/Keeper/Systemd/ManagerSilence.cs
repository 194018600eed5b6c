namespace Membership.Keeper.Systemd;

/// <summary>Decides from the outcomes of queries whether systemd has stopped responding. Thread-safe.</summary>
internal sealed class ManagerSilence(TimeProvider time)
{
    /// <summary>Far longer than a reload or a re-execution, during which systemd does not respond either.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private long? _unansweredSince;
    private volatile bool _isSilent;

    /// <summary>Whether all queries of a minute or more have gone unanswered.</summary>
    public bool IsSilent => _isSilent;

    /// <param name="askedAt">The timestamp at which the query began.</param>
    public void Record(long askedAt, bool isAnswered)
    {
        lock (_gate)
        {
            _unansweredSince = isAnswered ? null : _unansweredSince ?? askedAt;
            _isSilent = _unansweredSince is { } since && time.GetElapsedTime(since) >= Limit;
        }
    }
}
