using Membership.KeeperContract;

namespace Membership.Keeper.Readiness;

/// <summary>The services behind the configured addresses. The verdicts outlast a daemon's connection. Thread-safe.</summary>
internal sealed class WatchedAddresses(KeeperLog log, TimeProvider time)
{
    private readonly Lock _gate = new();
    private Dictionary<string, (KeeperCommand.AddReadinessTarget Target, StandbyCheck? Check)> _addresses = [];
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes when the result of <see cref="ListFailing"/> may have changed.</summary>
    public Task NextChange => _changed.Task;

    /// <summary>Replaces the watched addresses. An unchanged one keeps its verdict, or its node would appear ready for a moment.</summary>
    public void Watch(IEnumerable<KeeperCommand.AddReadinessTarget> targets)
    {
        lock (_gate)
        {
            (var earlier, _addresses) = (_addresses, []);
            foreach (var target in targets.DistinctBy(static each => each.Name))
            {
                if (target is { HasStandbyCheck: false, GroupUnits: null }) continue;
                var isKept = earlier.TryGetValue(target.Name, out var known)
                    && (known.Target.Settings, known.Target.HasStandbyCheck) == (target.Settings, target.HasStandbyCheck);
                if (isKept) earlier.Remove(target.Name);
                _addresses[target.Name] = (target, isKept ? known.Check : StartCheck(target));
            }

            foreach (var (_, check) in earlier.Values) check?.Stop();
        }
    }

    public StandbyCheck? FindCheck(string address)
    {
        lock (_gate) return _addresses.GetValueOrDefault(address).Check;
    }

    /// <inheritdoc cref="KeeperCommand.AddReadinessTarget.GroupUnits"/>
    public IReadOnlyList<string> ListGroupUnits(string address)
    {
        lock (_gate) return _addresses.GetValueOrDefault(address).Target?.GroupUnits ?? [];
    }

    public List<NotReadyResource> ListFailing()
    {
        lock (_gate)
        {
            return [.. _addresses.Where(static each => each.Value.Check is { IsFailing: true })
                .Select(static each => new NotReadyResource(each.Key, NotReadyCause.ServiceDown))];
        }
    }

    private StandbyCheck? StartCheck(KeeperCommand.AddReadinessTarget target)
    {
        try
        {
            if (!target.HasStandbyCheck || ResourceCommonSettings.Parse(target.Settings).Health is not { Command: null } health)
                return null;
            var address = IpSettings.Parse(target.Settings).GetAddress().Address;
            var check = new StandbyCheck(address, health, OnChanged, text => log.WriteLine($"{target.Name}: {text}"), time);
            check.CheckNow();
            return check;
        }
        catch (ResourceException)
        {
            return null;   // The settings are invalid, as the start reports.
        }
    }

    private void OnChanged() =>
        Interlocked.Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
