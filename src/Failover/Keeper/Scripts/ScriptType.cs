using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Scans;
using Membership.KeeperContract;

namespace Membership.Keeper.Scripts;

/// <summary>The resource type <c>script</c>.</summary>
internal sealed class ScriptType(KeeperServices services) : IResourceType
{
    private readonly ScriptScanner _scanner = new(services.Directory, services.Children, services.ProbeWarnings, services.Time);

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<ScriptSettings>();

    public IResource Create(RunContext run)
    {
        var settings = ScriptSettings.Parse(run.Record.Settings);
        services.Units.Add(this, ScriptService.GetUnitName(settings.Script));
        var service = new ScriptResource(new ScriptService(settings), settings, run, services);
        return settings.IsMonitored
            ? service
            : new UnmonitoredResource(service, run.Record.State is RunState.Starting && settings.Health is null);
    }

    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        _scanner.ScanAsync(targets.ParseValid(ScriptSettings.Parse));

    public async Task<ScannedState> ProbeAsync(KeeperCommand.AddScanTarget target) =>
        SettingsJson.TryRead<ScriptSettings>(target.Settings) is { IsMonitored: true }
            ? (await ScanAsync([target])).GetValueOrDefault(target.Name)
            : ScannedState.Unknown;

    public Task UpdateHostAsync(IReadOnlyList<KeeperCommand.AddScanTarget> resources)
    {
        services.Units.Replace(
            this, resources.ParseValid(ScriptSettings.Parse).Select(static each => ScriptService.GetUnitName(each.Settings.Script)));
        return Task.CompletedTask;
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        var script = ScriptSettings.Parse(target.Settings).Script;
        string[] paths = script[0] == '/' ? [script] : [.. ScriptService.SearchPaths.Select(directory => Path.Combine(directory, script))];
        return PrerequisiteChecker.CreateFileCheck(target, NotReadyCause.ScriptMissing, paths);
    }
}
