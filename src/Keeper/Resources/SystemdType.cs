using Membership.Keeper.Readiness;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>The resource type <c>systemd</c>. It also keeps the drop-ins of the cluster's units up to date.</summary>
internal sealed class SystemdType(KeeperServices services) : IResourceType
{
    private readonly UnitDropIns _dropIns = new(services.Directory, services.Children, services.Log, services.Time);
    private readonly UnitScanner _scanner = new(services.Directory, services.Children, services.Log);

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<SystemdSettings>();

    public bool ScansHeldResources => true;

    public IReadOnlyList<ScanWarning> ScanWarnings { get; private set; } = [];

    public IResource Create(HoldContext hold)
    {
        var settings = SystemdSettings.Parse(hold.Record.Settings);
        return new ServiceResource(
            new SystemdService(settings), settings, hold.MarkerVariable, ControlGroup.Find(hold.Record.Group), services.Children,
            hold.Maintenance, () => new ServiceOutput(hold.OpenOutput()), hold.Log, hold.Time)
        {
            RanBeforeStart = hold.Record.RanBeforeStart,
            Journal = new UnitJournal(
                settings.Unit, hold.Record.State is HeldState.Starting ? hold.Time.GetUtcNow() : null, services.Children,
                () => hold.OpenCommandOutput("journal"), hold.Time),
        };
    }

    public async Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets)
    {
        var findings = await _scanner.ScanAsync(ListUnits(targets));
        ScanWarnings = findings.Warnings;
        return findings.States;
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        var unit = SystemdSettings.Parse(target.Settings).Unit;
        return new PrerequisiteCheck(target.Name, ReadsFiles: false, () => _scanner.GetLoadState(unit) switch
        {
            "not-found" => PrerequisiteFault.UnitMissing,
            "masked" => PrerequisiteFault.UnitMasked,
            _ => null,
        });
    }

    public Task UpdateHostAsync(IReadOnlyList<KeeperCommand.AddScanTarget> resources) =>
        _dropIns.UpdateAsync(ListUnits(resources).Select(static each => each.Unit));

    public Task RestoreHostAsync() => _dropIns.RemoveAllAsync();

    private static List<(string Name, string Unit)> ListUnits(IEnumerable<KeeperCommand.AddScanTarget> resources) =>
        resources.ParseValid(SystemdSettings.Parse).ConvertAll(static each => (each.Name, each.Settings.Unit));
}
