using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Scans;
using Membership.Keeper.Systemd;
using Membership.KeeperContract;

namespace Membership.Keeper.Containers;

/// <summary>The resource type <c>container</c>, for podman, docker and systemd-nspawn.</summary>
internal sealed class ContainerType(KeeperServices services) : IResourceType
{
    private readonly Dictionary<string, EngineQueries> _engines = ((string[])["podman", "docker"]).ToDictionary(
        static name => name,
        name => new EngineQueries(new RuntimeProgram(name), services.Directory, services.Children, services.Log, services.Time));

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<ContainerSettings>();

    public IReadOnlyList<ScanWarning> ScanWarnings { get; private set; } = [];

    public IResource Create(RunContext run)
    {
        var settings = ContainerSettings.Parse(run.Record.Settings);
        return settings.IsNspawn
            ? new NspawnContainer(settings, run, services.Children)
            : new EngineContainer(settings, run, services.Directory, services.Children, _engines[settings.Runtime]);
    }

    public async Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets)
    {
        var containers = targets.ParseValid(ContainerSettings.Parse);

        // podman and docker have systemd create the cgroup of each container.
        var needsManager = containers.Exists(static each => !each.Settings.IsNspawn);
        if (needsManager) services.UnitScanner.PingManager();
        ScanWarnings = needsManager && services.UnitScanner.IsManagerSilent ? [UnitScanner.SilenceWarning] : [];
        var machines =
            from each in containers
            where each.Settings.IsNspawn
            let isActive = NspawnMachine.For(each.Name, each.Settings).FindProcesses().Any()
            select KeyValuePair.Create(each.Name, isActive ? ScannedState.Active : ScannedState.Inactive);
        var engines = await Task.WhenAll(
            from each in containers
            where !each.Settings.IsNspawn
            group each by each.Settings.Runtime into engine
            select _engines[engine.Key].ScanAsync(
                [.. engine.Select(static each => each.Name)],
                TimeSpan.FromMilliseconds(engine.Max(static each => each.Settings.CheckTimeoutMs))));
        return engines.SelectMany(static states => states).Concat(machines).DistinctBy(static each => each.Key).ToDictionary();
    }

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target)
    {
        var settings = ContainerSettings.Parse(target.Settings);
        var mayPull = settings.MayPull();
        // An earlier resource may mount the image of nspawn.
        bool IsImageMissing() =>
            settings.IsNspawn ? !target.StartsAfterOthers && !Path.Exists(settings.Image) : !mayPull && GetImage(settings).IsMissing;
        return new PrerequisiteCheck(target.Name, ReadsFiles: true, () =>
            !settings.GetProgram().IsInstalled ? NotReadyCause.ProgramMissing
            : IsImageMissing() ? NotReadyCause.ImageMissing
            : !settings.IsNspawn && services.UnitScanner.IsManagerSilent ? NotReadyCause.ProbeFails
            : null)
        {
            RefreshAsync = () =>
                settings.IsNspawn || mayPull || !settings.GetProgram().IsInstalled ? Task.CompletedTask : GetImage(settings).RefreshAsync(),
        };
    }

    private ImageProbe GetImage(ContainerSettings settings) => _engines[settings.Runtime].GetImage(settings.Image);
}
