using Membership.Keeper.Ocf.Shims;
using Membership.Keeper.Processes;
using Membership.Keeper.Readiness;
using Membership.Keeper.Replicas;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Settings.Agents;

namespace Membership.Keeper.Ocf;

/// <summary>The resource type <c>ocf</c>.</summary>
internal sealed class OcfType : IResourceType
{
    private readonly ChildProcesses _children;
    private readonly CopyRegistry _copies;
    private readonly OcfMetadataCache _metadata;
    private readonly ShimServer _shims;
    private readonly OcfScanner _scanner;

    /// <param name="directory">The keeper's runtime directory.</param>
    public OcfType(string directory, ChildProcesses children, CopyRegistry copies, KeeperLog log, TimeProvider time)
    {
        _copies = copies;
        (Node, _children, _metadata) = (new OcfNodeState(directory, log), children, new OcfMetadataCache(directory, children));
        _shims = new ShimServer(Node, log);
        _scanner = new OcfScanner(Node, _metadata, _shims, children, time);
    }

    public string Name => "ocf";

    /// <summary>The data that this node's agents and daemon exchange.</summary>
    public OcfNodeState Node { get; }

    public IResource Create(HoldContext hold) =>
        !OcfSettings.Parse(hold.Record.Settings).Roles ? CreatePlain(hold)
        : CopyRegistry.IsCopy(hold.Record.Name) ? new OcfRoleCopy(hold, CreatePlain, Node, _copies)
        : new RoleHold(hold, _copies);

    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        _scanner.ScanAsync(targets);

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) =>
        PrerequisiteChecker.CreateFileCheck(
            target with { StartsAfterOthers = false }, PrerequisiteFault.AgentMissing,
            [OcfSettings.Parse(target.Settings).GetAgentName().GetPath(OcfAgentName.Root)]);

    private OcfResource CreatePlain(HoldContext hold) => new(hold, Node, _metadata, _shims, _children);
}
