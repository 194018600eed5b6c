using Membership.Keeper.Processes;
using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Mounts;

/// <summary>The resource type <c>mount</c>.</summary>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class MountType(string directory, ChildProcesses children, KeeperLog log) : IResourceType
{
    public string Name => "mount";

    public IResource Create(HoldContext hold) => throw new ResourceException($"type mount is not supported yet ({directory} {children} {log})");

    public Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync(IReadOnlyList<KeeperCommand.AddScanTarget> targets) =>
        Task.FromResult<IReadOnlyDictionary<string, ScannedState>>(new Dictionary<string, ScannedState>());

    public PrerequisiteCheck? CreateReadinessCheck(KeeperCommand.AddReadinessTarget target) => null;
}
