using Membership.Daemon.Access;
using Membership.Daemon.Outlooks;
using Membership.Daemon.Timeline;
using Membership.KeeperContract;
using Membership.Links;
using Membership.V1;
using ResourceStatus = Membership.Failover.ResourceStatus;

namespace Membership.Daemon.Output;

/// <summary>Provides a resource's recent output to API callers, or explains why they get none. Thread-safe.</summary>
/// <param name="fetch">Fetches the output of a run within a fixed time.</param>
internal sealed class RecentOutputReader(Func<OutputSource, Task<OutputAnswer>> fetch, Func<NodeId, string> getNodeName, TimeProvider time)
{
    /// <summary>Callers share an answer for this long, so that open web pages do not load the ring.</summary>
    public static readonly TimeSpan ReuseTime = TimeSpan.FromSeconds(1);

    private const double ShareOfDeadline = 0.8;
    private const int WaitSecondsMax = 5;
    private const string LogFolder = "/run/membership-keeper/log";

    private readonly Dictionary<OutputSource, (long AskedAt, Task<OutputAnswer> Answer)> _recent = [];

    /// <summary>Returns null if there is nothing to say.</summary>
    /// <param name="named">One resource, or the copies of a clone after their primary role.</param>
    /// <param name="deadline">The deadline of the caller, who should get the other details even if the output is late.</param>
    public async Task<RecentOutput?> ReadAsync(
        IReadOnlyDictionary<string, ServiceRecord> records, IReadOnlyList<ResourceStatus> named, Role role, DateTime deadline)
    {
        if (OutputSource.Choose(records, named) is not { } source) return null;
        var answer = role >= Disclosure.RequiredRole
            ? await FetchAsync(source, deadline)
            : new() { Error = "reading it needs the role operate" };
        if (answer is { Lines.Count: 0, Error: "" } && !source.HasFailed) return null;
        var output = new RecentOutput { NodeName = getNodeName(source.Node), Failed = source.HasFailed };
        output.Lines.Add(answer.Lines.TakeLast(KeeperEvent.Output.LinesMax).Select(static line => SingleLineText.Sanitize(line)));
        if (output.Lines.Count > 0) return output;
        var reason = answer.Error.Length > 0 ? SingleLineText.Sanitize(answer.Error) : "the keeper has recorded none for the failed run";
        var command = RemedyCatalogue.FindUnit(named[0]) is { } unit
            ? $"journalctl -n 20 -u {unit}"
            : $"tail -n 20 {LogFolder}/{source.Resource}.log";
        output.Unavailable = $"No output from {output.NodeName}: {reason}. To see the log, run `{command}` on {output.NodeName}.";
        return output;
    }

    private async Task<OutputAnswer> FetchAsync(OutputSource source, DateTime deadline)
    {
        var seconds = Math.Clamp((deadline - time.GetUtcNow().UtcDateTime).TotalSeconds * ShareOfDeadline, 0, WaitSecondsMax);
        try
        {
            return await FetchOrReuse(source).WaitAsync(TimeSpan.FromSeconds(seconds), time);
        }
        catch (TimeoutException)
        {
            return new() { Error = "it did not arrive within the timeout of this request" };
        }
    }

    private Task<OutputAnswer> FetchOrReuse(OutputSource source)
    {
        lock (_recent)
        {
            foreach (var (key, (askedAt, answer)) in _recent)
            {
                if (answer.IsCompleted && time.GetElapsedTime(askedAt) >= ReuseTime) _recent.Remove(key);
            }

            if (!_recent.TryGetValue(source, out var entry)) _recent[source] = entry = (time.GetTimestamp(), fetch(source));
            return entry.Answer;
        }
    }
}
