using Membership.KeeperContract;

namespace Membership.Keeper.Systemd;

/// <summary>Keeps a file for each unit that may start on this host. The conditions of the <see cref="UnitGates"/> test for it.</summary>
/// <remarks>
/// Thread-safe. A run has its permit whether or not its unit has a gate, so a gate that appears later never prevents its restart. The
/// files outlast the keeper, as the runs do, but not the boot.
/// </remarks>
/// <param name="keeperDirectory">The keeper's runtime directory.</param>
internal sealed class UnitPermits(string keeperDirectory, LeaseMonitor lease, KeeperLog log, TimeProvider time)
{
    private static readonly TimeSpan LeasePollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary><c>systemctl status</c> shows this path for a skipped start. systemd itself looks it up, so it is always in /run.</summary>
    private readonly string _directory = Path.Join(
        keeperDirectory.StartsWith("/run/", StringComparison.Ordinal) ? null : "/run/membership-keepers", keeperDirectory,
        "cluster-allows-start");

    private readonly Lock _gate = new();
    private readonly Dictionary<HoldFlag, string> _runs = [];
    private IReadOnlyList<string> _allowed = [];
    private IReadOnlyList<string> _denied = [];
    private bool _isWatchingLease;
    private bool _hasAdopted;   // Until then, the previous keeper's files must stay.
    private string? _lastFailure;

    /// <summary>An unlimited lease is one that a daemon has left behind, so nobody would withdraw what that daemon has allowed.</summary>
    private bool HasCurrentLease => lease.Read().HasLease && !lease.IsUnlimited;

    public string GetPath(string unit) => Path.Join(_directory, unit);

    /// <summary>Permits a run's unit until <see cref="RemoveRun"/>.</summary>
    /// <param name="hold">The run's flag, which also identifies the run.</param>
    public void AddRun(HoldFlag hold, string unit) => Change(() => _runs[hold] = unit);

    public void RemoveRun(HoldFlag hold) => Change(() => _runs.Remove(hold));

    /// <summary>Deletes the previous keeper's permits, except for those of the runs that have been added.</summary>
    public void EndAdoption() => Change(() => _hasAdopted = true);

    /// <summary>Replaces the exceptions, as <see cref="KeeperCommand.SetUnitGates"/> describes them.</summary>
    public void SetExceptions(IReadOnlyList<string> allowed, IReadOnlyList<string> denied) => Change(() =>
    {
        (_allowed, _denied) = (allowed, denied);
        if (_isWatchingLease || allowed.Count == 0) return;
        _isWatchingLease = true;
        Task.Run(WatchLeaseAsync).StopProcessOnFailure("withdrawing the permits of units");
    });

    /// <summary>Undoes what others have done to the files.</summary>
    public void Refresh()
    {
        lock (_gate)
        {
            if (!_hasAdopted || !SystemdService.IsHostBooted) return;
            HashSet<string> wanted =
            [
                .. _runs.Where(run => !run.Key.IsSet || !_denied.Contains(run.Value)).Select(static run => run.Value)
                    .Concat(HasCurrentLease ? _allowed : []).Where(UnitDropIns.IsValidUnitName).Select(GetPath),
            ];
            try
            {
                var present = Directory.Exists(_directory) ? Directory.GetFiles(_directory) : [];
                foreach (var path in present.Except(wanted)) File.Delete(path);
                if (wanted.Count > 0) Directory.CreateDirectory(_directory);
                foreach (var path in wanted.Except(present)) File.WriteAllBytes(path, []);
                _lastFailure = null;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                if (_lastFailure != e.Message) log.WriteLine($"cannot tell systemd which exclusive units may start: {e.Message}");
                _lastFailure = e.Message;
            }
        }
    }

    private void Change(Action change)
    {
        lock (_gate)
        {
            change();
            Refresh();
        }
    }

    private Task WatchLeaseAsync() => time.PollUntilAsync(
        () =>
        {
            lock (_gate)
            {
                Refresh();
                _isWatchingLease = _allowed.Count > 0;
                return !_isWatchingLease;
            }
        },
        LeasePollInterval, CancellationToken.None);
}
