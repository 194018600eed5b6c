using System.Net.Sockets;
using Membership.Configuration;
using Membership.Daemon.Keeper;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Daemon.Trials;

/// <summary>Has the local keeper try settings. Each request has its own connection, so it delays no resource command.</summary>
/// <param name="directory">The directory that contains the keeper's socket.</param>
internal sealed class KeeperTrialClient(string directory, NodeConfiguration self, TimeProvider time)
{
    /// <summary>The time that the keeper gets in addition to that of the checks.</summary>
    private static readonly TimeSpan AnswerTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan ImageTime = TimeSpan.FromSeconds(3);

    private const int ReasonLengthMax = 300;

    /// <summary>Runs the health checks of resources once, and returns those that have not passed.</summary>
    /// <param name="file">The configuration that has the resources.</param>
    /// <param name="limit">Replaces any longer timeout of a check.</param>
    public async Task<IReadOnlyList<FailedTrial>> TryChecksAsync(
        IReadOnlyList<ResourceSpec> resources, ClusterConfiguration file, TimeSpan limit, CancellationToken cancellationToken)
    {
        if (resources.Count == 0) return [];
        var command = new KeeperCommand.TryChecks(CreateTargets(resources, file), (int)limit.TotalMilliseconds);
        var answer = await ExchangeAsync(command, limit + AnswerTime, cancellationToken);
        var obstacle = answer?.DescribeAsError() ?? "the keeper does not respond";
        return answer is KeeperEvent.Tried tried
            ? [.. tried.Failures.Select(static each => each with { Reason = Printable.Escape(each.Reason, ReasonLengthMax).TrimEnd('.') })]
            : [.. resources.Select(spec => new FailedTrial(spec.Name, obstacle))];
    }

    /// <summary>Returns the mounts whose start would refuse the mount point. Returns none if the keeper cannot tell.</summary>
    public async Task<IReadOnlyList<FailedTrial>> TryMountPointsAsync(
        IReadOnlyList<ResourceSpec> mounts, ClusterConfiguration file, CancellationToken cancellationToken) =>
        mounts.Count > 0
        && await ExchangeAsync(new KeeperCommand.TryMountPoints(CreateTargets(mounts, file)), AnswerTime, cancellationToken)
            is KeeperEvent.Tried tried
            ? tried.Failures
            : [];

    /// <summary>Returns the containers that leave a volume of their image to the engine. Returns none if the keeper cannot tell.</summary>
    public async Task<IReadOnlyList<FailedTrial>> TryImagesAsync(
        IReadOnlyList<ResourceSpec> containers, ClusterConfiguration file, CancellationToken cancellationToken) =>
        containers.Count > 0
        && await ExchangeAsync(
            new KeeperCommand.TryImages(CreateTargets(containers, file), (int)ImageTime.TotalMilliseconds), ImageTime, cancellationToken)
            is KeeperEvent.Tried tried
            ? tried.Failures
            : [];

    private List<KeeperCommand.AddScanTarget> CreateTargets(IEnumerable<ResourceSpec> resources, ClusterConfiguration file)
    {
        var facts = new LocalFacts(self.Name, self.Id.Value, GetStateId: static () => 0, file.ResolvePath);   // no trial reads that id
        return
        [
            .. resources.Select(static spec => new KeeperCommand.AddScanTarget(spec.Name, spec.Type, spec.Settings))
                .Select(target => ResourceEnvironment.AddTo(target, facts, file.Resources)).Cast<KeeperCommand.AddScanTarget>(),
        ];
    }

    /// <summary>Returns null if the keeper does not respond in time.</summary>
    private async Task<KeeperEvent?> ExchangeAsync(KeeperCommand command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var timer = new CancellationTokenSource(timeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            await using var link = await KeeperConnection.ConnectAsync(directory, limit.Token);
            await link.SendAsync(command, limit.Token).AsTask().WaitAsync(limit.Token);   // the write blocks if the keeper is frozen
            return await link.ReadAsync(limit.Token).FirstOrDefaultAsync(limit.Token);
        }
        catch (Exception error) when (error is SocketException or ArgumentOutOfRangeException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }
}
