namespace Membership.Cli.Demo;

/// <summary>The result of one HTTP request to the demo service.</summary>
/// <param name="SentAt">When the request was sent, on the demo's clock.</param>
/// <param name="CompletedAt">When the response arrived or the request failed.</param>
/// <param name="Responder">The service instance that responded, or null if the request failed.</param>
internal readonly record struct RequestResult(long SentAt, long CompletedAt, DemoServiceInstance? Responder);

/// <summary>Statistics for requests to the demo service since the last reset.</summary>
/// <param name="Succeeded">The number of requests that got a response.</param>
/// <param name="Failed">The number of failed requests. Failures before the service's very first response are not counted.</param>
/// <param name="SplitBrainResponses">
/// The number of responses from an old instance to requests sent after its successor had already responded. Any such response proves split
/// brain.
/// </param>
/// <param name="LongestDowntime">The longest time without a response (downtime).</param>
internal sealed record RequestStatistics(int Succeeded, int Failed, int SplitBrainResponses, TimeSpan LongestDowntime)
{
    /// <summary>The statistics before any request.</summary>
    public static RequestStatistics None { get; } = new(0, 0, 0, TimeSpan.Zero);
}

/// <summary>
/// Tracks which service instance responded when, to measure downtime and detect two instances running at once (split brain).
/// </summary>
internal sealed class AvailabilityTracker(TimeProvider time)
{
    private readonly Dictionary<DemoServiceInstance, long> _replacedAt = []; // When each old instance was replaced. A demo has only a few.
    private long? _lastResponseAt;

    /// <summary>The current instance: the one whose first response is the most recent.</summary>
    public DemoServiceInstance? CurrentInstance { get; private set; }

    /// <summary>The statistics since the last call to <see cref="ResetStatistics"/>.</summary>
    public RequestStatistics Statistics { get; private set; } = RequestStatistics.None;

    /// <summary>Resets the statistics.</summary>
    public void ResetStatistics() => Statistics = RequestStatistics.None;

    /// <summary>Records the result of one request. Results must be added in completion order.</summary>
    public void Add(RequestResult result)
    {
        // Failed requests also extend the downtime. Otherwise a service that never recovers would report a short downtime.
        var downtime = time.GetElapsedTime(_lastResponseAt ?? result.CompletedAt, result.CompletedAt);
        if (downtime > Statistics.LongestDowntime) Statistics = Statistics with { LongestDowntime = downtime };
        if (result.Responder is not { } responder)
        {
            if (CurrentInstance is not null) Statistics = Statistics with { Failed = Statistics.Failed + 1 };
            return;
        }

        _lastResponseAt = result.CompletedAt;
        Statistics = Statistics with { Succeeded = Statistics.Succeeded + 1 };
        if (_replacedAt.TryGetValue(responder, out var since))
        {
            if (result.SentAt > since) Statistics = Statistics with { SplitBrainResponses = Statistics.SplitBrainResponses + 1 };
        }
        else if (responder != CurrentInstance)
        {
            if (CurrentInstance is { } former) _replacedAt.Add(former, result.CompletedAt);
            CurrentInstance = responder;
        }
    }
}
