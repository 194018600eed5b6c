using Membership.Keeper.Copies;
using Membership.Keeper.Mounts;
using Membership.Keeper.Ocf.Shims;
using Membership.Keeper.Processes;
using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Scans;
using Membership.KeeperContract;
using Membership.Settings.Agents;

namespace Membership.Keeper.Ocf;

/// <summary>The resource type <c>ocf</c>.</summary>
internal sealed class OcfType : IResourceType
{
    private readonly OcfNodeState _node;
    private readonly ChildProcesses _children;
    private readonly CopyRegistry _copies;
    private readonly OcfMetadataCache _metadata;
    private readonly ShimServer _shims;
    private readonly OcfScanner _scanner;
    private readonly FileSystemIdentifier _fileSystems;

    public OcfType(KeeperServices services)
    {
        (_node, _children, _copies) = (services.Node, services.Children, services.Copies);
        _metadata = new OcfMetadataCache(services.Directory, _children);
        _shims = new ShimServer(_node, services.Log);
        _scanner = new OcfScanner(_node, _metadata, _shims, services.ProbeWarnings, _children, services.Time);
        _fileSystems = new FileSystemIdentifier(_children, new BlockingCalls(services.Time));
    }

    public ResourceDescriptor Descriptor => ResourceDescriptor.For<OcfSettings>();

    public IResource Create(RunContext run) =>
        !OcfSettingsRules.Parse(run.Record.Settings).Roles ? CreatePlain(run)
        : CopyRegistry.IsCopy(run.Record.Name) ? new OcfRoleCopy(run, CreatePlain, _node, _copies)
        : new RoleRun(run, _copies);

    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        _scanner.ScanAsync(targets);

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) =>
        PrerequisiteChecker.CreateFileCheck(
            target with { StartsAfterOthers = false }, NotReadyCause.AgentMissing,
            [OcfSettingsRules.Parse(target.Settings).GetAgentName().GetPath(OcfAgentName.Root)]);

    private OcfResource CreatePlain(RunContext run) => new(run, _node, _metadata, _shims, _children, _fileSystems);
}
