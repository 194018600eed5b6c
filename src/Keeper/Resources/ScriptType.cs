using Membership.Keeper.Readiness;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>The resource type <c>script</c>.</summary>
internal sealed class ScriptType(KeeperServices services) : IResourceType
{
    private readonly ScriptScanner _scanner = new(services.Directory, services.Children, services.ProbeWarnings, services.Time);

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<ScriptSettings>();

    public IResource Create(HoldContext hold)
    {
        var settings = ScriptSettings.Parse(hold.Record.Settings);
        var service = new ServiceResource(
            new ScriptService(settings), settings, hold.MarkerVariable, ControlGroup.Find(hold.Record.Group), services.Children,
            hold.Maintenance, () => new ServiceOutput(hold.OpenOutput()), hold.Log, hold.Time)
        {
            RanBeforeStart = hold.Record.RanBeforeStart,
        };
        return settings.IsMonitored
            ? service
            : new UnmonitoredResource(service, hold.Record.State is HeldState.Starting && settings.Health is null);
    }

    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        _scanner.ScanAsync(targets.ParseValid(ScriptSettings.Parse));

    public async Task<ScannedState> ProbeAsync(KeeperCommand.AddScanTarget target) =>
        SettingsJson.TryRead<ScriptSettings>(target.Settings) is { IsMonitored: true }
            ? (await ScanAsync([target])).GetValueOrDefault(target.Name)
            : ScannedState.Unknown;

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        var script = ScriptSettings.Parse(target.Settings).Script;
        string[] paths = script[0] == '/' ? [script] : [.. ScriptService.SearchPaths.Select(directory => Path.Combine(directory, script))];
        return PrerequisiteChecker.CreateFileCheck(target, PrerequisiteFault.ScriptMissing, paths);
    }
}
