namespace Membership.Cli.Demo;

/// <summary>The result of one HTTP request to the demo service.</summary>
/// <param name="Asked">When the request was sent, on the demo's clock.</param>
/// <param name="Ended">When the response arrived or the request failed.</param>
/// <param name="By">The service instance that responded, or null if the request failed.</param>
internal readonly record struct Answer(long Asked, long Ended, ServiceStart? By);

/// <summary>Statistics for requests to the demo service since the last reset.</summary>
/// <param name="Answers">The number of requests that got a response.</param>
/// <param name="Lost">The number of failed requests. Failures before the service's very first response are not counted.</param>
/// <param name="Stale">The number of responses from an old instance to requests sent after its successor had already responded. Any such response proves split brain.</param>
/// <param name="Silence">The longest time without a response (downtime).</param>
internal sealed record AnswerCount(int Answers, int Lost, int Stale, TimeSpan Silence)
{
    /// <summary>The statistics before any request.</summary>
    public static AnswerCount None { get; } = new(0, 0, 0, TimeSpan.Zero);
}

/// <summary>Tracks which service instance responded when, to measure downtime and detect two instances running at once (split brain).</summary>
internal sealed class AnswerBook(TimeProvider time)
{
    private readonly Dictionary<ServiceStart, long> _replaced = []; // When each old instance was replaced. A demo has only a few.
    private long? _lastAnswer;

    /// <summary>The current instance: the one whose first response is the most recent.</summary>
    public ServiceStart? Owner { get; private set; }

    /// <summary>The statistics since the last call to <see cref="Begin"/>.</summary>
    public AnswerCount Count { get; private set; } = AnswerCount.None;

    /// <summary>Resets the statistics.</summary>
    public void Begin() => Count = AnswerCount.None;

    /// <summary>Records the result of one request. Results must be added in completion order.</summary>
    public void Add(Answer answer)
    {
        // Failed requests also extend the downtime. Otherwise a service that never recovers would report a short downtime.
        var silence = time.GetElapsedTime(_lastAnswer ?? answer.Ended, answer.Ended);
        if (silence > Count.Silence) Count = Count with { Silence = silence };
        if (answer.By is not { } by)
        {
            if (Owner is not null) Count = Count with { Lost = Count.Lost + 1 };
            return;
        }

        _lastAnswer = answer.Ended;
        Count = Count with { Answers = Count.Answers + 1 };
        if (_replaced.TryGetValue(by, out var since))
        {
            if (answer.Asked > since) Count = Count with { Stale = Count.Stale + 1 };
        }
        else if (by != Owner)
        {
            if (Owner is { } former) _replaced.Add(former, answer.Ended);
            Owner = by;
        }
    }
}
