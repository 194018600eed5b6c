using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Scans;
using Membership.KeeperContract;

namespace Membership.Keeper.Systemd;

/// <summary>The resource type <c>systemd</c>. It also keeps the drop-ins of the cluster's units up to date.</summary>
internal sealed class SystemdType(KeeperServices services) : IResourceType
{
    private readonly UnitDropIns _dropIns = new(services.Directory, services.Children, services.Log, services.Time);
    private readonly UnitScanner _scanner = services.UnitScanner;

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<SystemdSettings>();

    public bool ScansHeldResources => true;

    public IReadOnlyList<ScanWarning> ScanWarnings { get; private set; } = [];

    public IResource Create(RunContext run)
    {
        var settings = SystemdSettings.Parse(run.Record.Settings);
        services.Units.Add(this, settings.Unit);
        _dropIns.SetHoldFlag(settings.Unit, run.Hold);
        return new SystemdResource(settings, run, services, _dropIns);
    }

    public async Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets)
    {
        var findings = await _scanner.ScanAsync(ListUnits(targets));
        ScanWarnings = findings.Warnings;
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
        return _dropIns.UpdateAsync(units);
    }

    public Task RestoreHostAsync() => _dropIns.RemoveAllAsync();

    private static List<(string Name, string Unit)> ListUnits(IEnumerable<KeeperCommand.AddScanTarget> resources) =>
        resources.ParseValid(SystemdSettings.Parse).ConvertAll(static each => (each.Name, each.Settings.Unit));
}
