namespace Membership.Client;

/// <summary>Tells the other instances, through the value of this instance's lock, when they should run its shards.</summary>
/// <remarks>An instance stands aside only if all of its shards keep failing, because one bad shard would fail anywhere.</remarks>
internal sealed class ShardAvailability(HeldLock instanceLock, TimeProvider time) : IDisposable
{
    public const string Failing = "failing";
    public const string Leaving = "leaving";

    private const int FailuresMax = 3;

    /// <summary>The time for which a failure counts, and for which the instance stands aside.</summary>
    private static readonly TimeSpan Period = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly List<(int Shard, long At)> _failures = [];
    private ITimer? _returnTimer;
    private string _state = "";

    public IReadOnlySet<int> Share { get; set; } = new HashSet<int>();

    /// <summary>Counts a failure of a shard's work. Returns true if the instance has begun to stand aside.</summary>
    public bool OnFailure(int shard)
    {
        lock (_gate)
        {
            if (_state.Length > 0 || !Share.Contains(shard)) return false;
            _failures.RemoveAll(failure => time.GetElapsedTime(failure.At) > Period);
            _failures.Add((shard, time.GetTimestamp()));
            if (!Share.All(own => _failures.Count(failure => failure.Shard == own) >= FailuresMax)) return false;
            Announce(Failing);
            _returnTimer = time.CreateTimer(_ => Announce(""), null, Period, Timeout.InfiniteTimeSpan);
            return true;
        }
    }

    /// <summary>Gives up the share for good.</summary>
    public void Dispose() => Announce(Leaving);

    private void Announce(string state)
    {
        lock (_gate)
        {
            _returnTimer?.Dispose();
            if (_state != Leaving) instanceLock.TryWrite(ServiceNames.EncodeValue(instanceLock.FencingToken, _state = state));
        }
    }
}
