using Membership.KeeperContract;

namespace Membership.Keeper.Ocf;

/// <summary>Passes the agents' reads and writes of durable attributes to the daemon, which answers once they are on enough disks.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class DurableAttributeClient
{
    /// <summary>An agent that is killed never collects its answer, so the oldest requests beyond this number are dropped.</summary>
    private const int RequestsMax = 256;

    private readonly Lock _gate = new();
    private readonly SortedDictionary<ulong, (KeeperEvent.AttributeRequest Request, TaskCompletionSource<string?> Answer)> _waiting = [];
    private readonly Dictionary<(string Resource, string Key), string?> _lastKnown = [];
    private ulong _lastNumber = (ulong)LeasePage.MonotonicNowNs;   // above the numbers of an earlier keeper

    public event Action<KeeperEvent>? Requested;

    /// <summary>Raised after an answer, on a thread of the pool.</summary>
    public event Action? Answered;

    public static string GetKey(string? node, string name) => $"{node}/{name}";

    /// <summary>Returns the attribute's value in the last answer about it, or null.</summary>
    public string? FindLastKnown(string resource, string key)
    {
        lock (_gate) return _lastKnown.GetValueOrDefault((resource, key));
    }

    /// <summary>Sends a request. The task completes with the attribute's durable value, or null if it has none.</summary>
    public Task<string?> SendAsync(string resource, string key, bool isWrite, string? value)
    {
        var answer = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        KeeperEvent.AttributeRequest request;
        lock (_gate)
        {
            if (_waiting.Count == RequestsMax) _waiting.Remove(_waiting.Keys.First());
            request = new(resource, ++_lastNumber, key, isWrite, value);
            _waiting[request.Number] = (request, answer);
        }

        Requested?.Invoke(request);
        return answer.Task;
    }

    public void OnAnswer(KeeperCommand.AttributeAnswer answer)
    {
        lock (_gate)
        {
            if (!_waiting.Remove(answer.Number, out var waiting)) return;
            if (answer.Value is null) _lastKnown.Remove((waiting.Request.Name, waiting.Request.Key));
            else _lastKnown[(waiting.Request.Name, waiting.Request.Key)] = answer.Value;
            waiting.Answer.SetResult(answer.Value);
        }

        NotifyWaiters();
    }

    /// <summary>Drops the requests of a resource whose lease has expired, so that they are not repeated for a later daemon.</summary>
    public void Abandon(string resource)
    {
        lock (_gate)
        {
            foreach (var number in _waiting.Where(pair => pair.Value.Request.Name == resource).Select(static pair => pair.Key).ToList())
                _waiting.Remove(number);
        }

        NotifyWaiters();
    }

    public List<KeeperEvent> ListUnanswered()
    {
        lock (_gate) return [.. _waiting.Values.Select(static each => each.Request)];
    }

    private void NotifyWaiters() => Task.Run(() => Answered?.Invoke()).LogOnFailure("passing a durable attribute to an OCF agent");
}
