using Membership.KeeperContract;

namespace Membership.Supervision;

/// <summary>Remembers how the last run of each resource ended, and decides when a failed resource may be started again.</summary>
internal sealed class RunOutcomes(SupervisionContext context)
{
    private readonly RestartBackoff _backoff = new();
    private readonly OrderedDictionary<string, RunStatus> _lastEnds = [];
    private readonly Dictionary<string, ulong> _latestRuns = [];

    public IEnumerable<RunStatus> All => _lastEnds.Values;

    public ulong GetLatestRun(string name) => _latestRuns.GetValueOrDefault(name);

    public void SetLatestRun(string name, ulong number) => _latestRuns[name] = number;

    /// <summary>Forgets how the resource last ended, and returns the delay before its new start.</summary>
    public TimeSpan BeginStart(string name)
    {
        _lastEnds.Remove(name);
        return _backoff.GetDelay(context.Now, name);
    }

    /// <summary>Returns how a run has ended, unless the resource has been started again since.</summary>
    public RunStatus? Find(string name, ulong number) =>
        _lastEnds.TryGetValue(name, out var ended) && ended.StartNumber == number ? ended : null;

    /// <summary>Records and reports the end of a run.</summary>
    public void Complete(RunStatus ended, bool lacksPrerequisites = false)
    {
        context.Effects.Log($"{ended.Name}: {ended.Reason}");
        context.Effects.Send(ended.ToStopped());
        if (GetLatestRun(ended.Name) != ended.StartNumber) return;
        if (_lastEnds.Count >= KeeperDirectory.ResourcesMax) Forget(_lastEnds.GetAt(0).Key);
        (_latestRuns[ended.Name], _lastEnds[ended.Name]) = (ended.StartNumber, ended);
        if (ended is not { State: RunState.Failed, LeaseEnded: false }) return;

        // A delay would not bring a prerequisite back. The resource fails over at once, and is retried here when it is back.
        if (lacksPrerequisites) _backoff.Reset(ended.Name);
        else _backoff.RecordFailure(context.Now, ended.Name);
    }

    private void Forget(string name)
    {
        _lastEnds.Remove(name);
        _latestRuns.Remove(name);
        _backoff.Reset(name);
    }
}
