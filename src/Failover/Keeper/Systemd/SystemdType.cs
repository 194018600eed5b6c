using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Scans;
using Membership.KeeperContract;

namespace Membership.Keeper.Systemd;

/// <summary>The resource type <c>systemd</c>. It also keeps the drop-ins and gates of the cluster's units up to date.</summary>
internal sealed class SystemdType(KeeperServices services) : IResourceType
{
    private readonly UnitDropIns _dropIns = new(services.Directory, services.Children, services.Log, services.Time);
    private readonly UnitScanner _scanner = services.UnitScanner;
    private bool _isAdopting = true;

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<SystemdSettings>();

    public bool ScansHeldResources => true;

    public IReadOnlyList<ScanWarning> ScanWarnings { get; private set; } = [];

    public IResource Create(RunContext run)
    {
        var settings = SystemdSettings.Parse(run.Record.Settings);
        services.Units.Add(this, settings.Unit);
        _dropIns.SetHoldFlag(settings.Unit, run.Hold);
        if (_isAdopting && run.Record is { State: not RunState.Stopping, AwaitsClaims: false })
            services.UnitPermits.AddRun(run.Hold, settings.Unit);
        return new SystemdResource(settings, run, services, _dropIns);
    }

    public Task PrepareAdoptionAsync(IReadOnlyList<StoredRun> records)
    {
        _isAdopting = false;
        services.UnitPermits.EndAdoption();
        return Task.CompletedTask;
    }

    public async Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets)
    {
        var units = ListUnits(targets);
        var findings = await _scanner.ScanAsync(units);
        ScanWarnings =
        [
            .. findings.Warnings,
            .. from each in units
               let failure = services.UnitGates.FindFailure(each.Unit)
               where failure is not null
               select new ScanWarning(
                   each.Name, UnitScanner.AutoStartKind, $"starts of unit {each.Unit} outside the cluster are not blocked: {failure}", ""),
        ];
        return findings.States;
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        static TimeSpan? ToDuration(long? milliseconds) => milliseconds is { } given ? TimeSpan.FromMilliseconds(given) : null;
        var settings = SystemdSettings.Parse(target.Settings);
        return new PrerequisiteCheck(target.Name, ReadsFiles: false, () => _scanner.GetLoadState(settings.Unit) switch
        {
            "not-found" => NotReadyCause.UnitMissing,
            "masked" => NotReadyCause.UnitMasked,
            _ => _scanner.IsManagerSilent ? NotReadyCause.ProbeFails : null,
        })
        {
            RefreshAsync = () => _scanner.RefreshLoadStateAsync(settings.Unit),
            OnWatched = () =>
            {
                _dropIns.SetTimeouts(settings.Unit, new(ToDuration(settings.ConfiguredStartTimeoutMs), ToDuration(target.StopTimeoutMs)));
                _dropIns.SetMountPoints(settings.Unit, target.MountPoints ?? []);
            },
        };
    }

    public Task UpdateHostAsync(IReadOnlyList<KeeperCommand.AddScanTarget> resources)
    {
        var units = ListUnits(resources).ConvertAll(static each => each.Unit);
        services.Units.Replace(this, units);
        services.UnitGates.Refresh();
        return _dropIns.UpdateAsync(units);
    }

    /// <summary>Keeps the gates, because other nodes may still run the units.</summary>
    public Task RestoreHostAsync()
    {
        services.UnitPermits.SetExceptions(allowed: [], denied: []);
        return _dropIns.RemoveAllAsync();
    }

    private static List<(string Name, string Unit)> ListUnits(IEnumerable<KeeperCommand.AddScanTarget> resources) =>
        resources.ParseValid(SystemdSettings.Parse).ConvertAll(static each => (each.Name, each.Settings.Unit));
}
