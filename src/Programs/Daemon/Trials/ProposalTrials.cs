using Membership.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.Distribution;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Settings;

namespace Membership.Daemon.Trials;

/// <summary>Tries the mount points, the images and the health checks of a proposed configuration on this node.</summary>
/// <remarks>A check is the operator's own program, so only the staging of a bundle may call this. That needs the right to commit.</remarks>
internal sealed class ProposalTrials(DaemonContext node, ResourceHistory resources, KeeperTrialClient keeper)
{
    /// <summary>The proposing node waits 10 s for each member.</summary>
    private static readonly TimeSpan CheckLimit = TimeSpan.FromSeconds(5);

    /// <summary>Bounds the size of the member's findings.</summary>
    private const int FailuresMax = 20;

    private IReadOnlyList<ResourceStatus> Active => resources.Current?.State.Resources ?? [];

    /// <summary>Returns why a new mount point or a new container must be refused on this node, or null.</summary>
    public async Task<string?> FindRefusalAsync(ClusterConfiguration file, CancellationToken cancellationToken)
    {
        var (active, self) = (Active, node.LocalNodeId);
        var (mounts, containers) = (
            TrialSelection.ListNewMounts(active, file.Resources, self), TrialSelection.ListNewContainers(active, file.Resources, self));
        if (await keeper.TryMountPointsAsync(mounts, file, cancellationToken) is [var mount, ..])
            return $"{mount.Name} could not start: {mount.Reason}";
        return await keeper.TryImagesAsync(containers, file, cancellationToken) is [var container, ..]
            ? $"{container.Name} could lose data: {container.Reason}"
            : null;
    }

    /// <summary>Runs the new checks of the resources that this node owns, and returns those that have not passed.</summary>
    public async Task<IReadOnlyList<FailedTrial>> TryChecksAsync(
        ClusterConfiguration file, BundleContent content, CancellationToken cancellationToken)
    {
        var own = TrialSelection.ListNewChecks(Active, file.Resources).Where(each => each.Owner == node.LocalNodeId)
            .Select(static each => each.Spec).ToLookup(spec => SecretReferences.ListFiles(spec.Settings).Any(IsArriving));
        var deferred = own[true].Select(static spec => new FailedTrial(spec.Name, "it cannot be tried before its secret is installed"));
        return [.. (await keeper.TryChecksAsync([.. own[false]], file, CheckLimit, cancellationToken)).Concat(deferred).Take(FailuresMax)];

        bool IsArriving(string name) => content.Secrets.Any(secret => file.ResolvePath(secret.Key) == file.ResolvePath(name)
            && ReadInEffect(file.ResolvePath(name))?.SequenceEqual(secret.Value) != true);
        static byte[]? ReadInEffect(string path) => InstalledSecrets.FindContent(path) ?? BundledSecrets.Read(path);
    }

    /// <summary>Warns of the checks that read a changed secret. Its previous content cannot stay in effect.</summary>
    public IEnumerable<string> WarnOfSecrets(ClusterConfiguration file, IEnumerable<string> changedSecrets) =>
        TrialSelection.ListChecksWithSecrets(Active, file, changedSecrets).Distinct().Select(static each =>
            $"The health check of {each.Name} uses the new {each.Secret} at once. If the service rejects it, {each.Name} fails.");

    /// <summary>Returns the preview's warnings about the new checks.</summary>
    /// <param name="findings">The members' findings in the dry run, or null if there was none.</param>
    public IEnumerable<string> ListWarnings(IReadOnlyDictionary<NodeId, BundleFindings>? findings) =>
        from member in findings ?? Enumerable.Empty<KeyValuePair<NodeId, BundleFindings>>()
        from failed in member.Value.FailedChecks
        select $"The new health check of {failed.Name} has not passed on {node.CurrentConfiguration.GetDisplayName(member.Key)}: "
            + $"{failed.Reason}. It takes effect only when it passes, and any previous check stays until then.";
}
