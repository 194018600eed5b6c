using Membership.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.KeeperContract;
using Membership.Quorum;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Hands over this node's resources when the daemon shuts down. They either keep running for the next daemon run to adopt, or stop so that
/// other nodes can start them.
/// </summary>
/// <param name="node">The name of the local node.</param>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="keeper">Writes the lease that the keeper reads.</param>
/// <param name="deadline">Limits the wait for the resources to stop.</param>
/// <param name="configuration">The active configuration.</param>
/// <param name="logger">Logs what happens to the resources.</param>
internal sealed class ShutdownHandover(
    string node, RingHost host, LocalKeeper keeper, ResourceHistory resources, ReleaseDeadline deadline,
    ClusterConfiguration configuration, ILogger logger)
{
    /// <summary>
    /// How long resources keep running during a systemd restart. The next daemon starts immediately, but this one may need time to finish
    /// responding to its clients.
    /// </summary>
    private static readonly TimeSpan RestartGracePeriod = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long resources keep running when it is unknown whether the daemon will restart. It is shorter, so that other nodes take over
    /// sooner.
    /// </summary>
    private static readonly TimeSpan UncertainRestartGracePeriod = TimeSpan.FromSeconds(10);

    /// <summary>The timeout for the other members to learn of the handover and write it to disk.</summary>
    private static readonly TimeSpan AcknowledgementTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The timeout for a keeper that was restarted just before this daemon to reconnect.</summary>
    private static readonly TimeSpan KeeperTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan DeadlineCheckInterval = TimeSpan.FromSeconds(1);

    /// <summary>The timeout for the node's final probe and the ordering of its departure.</summary>
    private static readonly TimeSpan DepartureTimeout = TimeSpan.FromSeconds(5);

    /// <summary>A departure or a reconnection can complete without a change of the resource state, so there is no event.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);

    private static readonly TimeSpan SlowPollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Announces the departure of a node that has no resources to hand over, unless systemd is restarting its daemon.</summary>
    /// <param name="isSignal">As in <see cref="HandOverAsync"/>.</param>
    public static async Task DepartWithoutResourcesAsync(string node, RingHost host, bool isSignal, ILogger logger)
    {
        if (!isSignal || await SystemdJobs.QueryOwnAsync() != UnitJob.Restart) await DepartAsync(node, host, logger);
    }

    /// <summary>Returns true if another daemon may follow this one after SIGTERM.</summary>
    public static async Task<bool> MayRestartAsync() => await SystemdJobs.QueryOwnAsync() switch
    {
        UnitJob.Restart => true,
        UnitJob.NoUnit => Environment.ProcessId != 1,
        _ => false,
    };

    /// <summary>Performs the handover and returns when the node may leave the cluster.</summary>
    /// <param name="isSignal">True for SIGTERM, which may be part of a restart. False for an explicit request to leave the cluster.</param>
    public async Task HandOverAsync(bool isSignal)
    {
        try
        {
            var restartTime = isSignal ? await GetRestartGracePeriodAsync() : null;
            if (restartTime is not null && await CanResourcesSurviveRestartAsync())
            {
                if (await TryKeepResourcesRunningAsync(restartTime)) return;
                if (restartTime == RestartGracePeriod && await TryRestartWithinGraceAsync()) return;
            }

            // The vote of a restarting daemon is back within the grace, so the other nodes' resources do not stop for it.
            await StopLocalResourcesAsync(restartTime is null
                ? static loop => loop.Node.ReleaseResourcesAndVote(loop.Now, loop)
                : static loop => loop.Node.ReleaseResources(loop.Now, loop));
            await StayWhileVoteIsNeededAsync();
            // Resources that an operator put on hold keep running.
            if (await host.QueryAsync(
                static ring => ring.Node is { HasReleasedResources: true, HoldsNoResources: false }, CancellationToken.None))
                await TryKeepResourcesRunningAsync(null);
            await DepartAsync(node, host, logger);
        }
        catch (RingStoppedException)
        {
            // The ring thread has stopped, so no handover is possible. The keeper stops the resources when the lease expires.
        }
    }

    /// <summary>Waits until all local resources have stopped, except those that an operator put on hold.</summary>
    public static async Task WaitUntilResourcesStoppedAsync(RingHost host, ResourceHistory resources, CancellationToken cancellationToken)
    {
        for (var revision = resources.LastRevision;
            !await host.QueryAsync(static ring => ring.Node.HasReleasedResources, cancellationToken); revision = resources.LastRevision)
            await resources.WaitForNewerRevisionAsync(revision, cancellationToken);
    }

    /// <summary>Tells the other members that this node stops for good, so that they neither wait for it nor fence it.</summary>
    private static async Task DepartAsync(string node, RingHost host, ILogger logger)
    {
        using var timeout = new CancellationTokenSource(DepartureTimeout);
        try
        {
            await host.InvokeAsync(static loop => loop.Node.Depart(loop.Now, loop), timeout.Token);
            while (!await host.QueryAsync(static ring => ring.Node.IsDepartureComplete, timeout.Token))
                await Task.Delay(PollInterval, TimeProvider.System, timeout.Token);
        }
        catch (OperationCanceledException)
        {
            KeeperSessionLog.DepartureTimedOut(logger, node, (int)DepartureTimeout.TotalSeconds);
        }
        catch (RingStoppedException)
        {
            // The other members treat the node as failed.
        }
    }

    /// <summary>
    /// Returns how long to wait for the next daemon run, or null if none is expected. When PID 1 of a container exits, everything in the
    /// container ends with it.
    /// </summary>
    private async Task<TimeSpan?> GetRestartGracePeriodAsync() => await SystemdJobs.QueryOwnAsync() switch
    {
        UnitJob.Restart => RestartGracePeriod,
        UnitJob.NoUnit when Environment.ProcessId != 1 && await IsWrongGuessHarmlessAsync() => UncertainRestartGracePeriod,
        _ => null,
    };

    /// <summary>The other nodes fence a node whose lock manager fails, so it stops in order, after its file systems.</summary>
    private async Task<bool> CanResourcesSurviveRestartAsync()
    {
        var resource = await host.QueryAsync(static ring => ring.Node.ResourceThatEndsWithDaemon, CancellationToken.None);
        if (resource is not null) KeeperSessionLog.StoppingBeforeRestart(logger, node, resource);
        return resource is null;
    }

    /// <summary>
    /// Without a systemd unit, a restart is possible but not certain. If no daemon follows, exclusive resources would be down until this
    /// node returns, and in two-node mode the other node would fence it or wait for it.
    /// </summary>
    private Task<bool> IsWrongGuessHarmlessAsync() => host.QueryAsync(
        ring => !ring.Node.HoldsExclusiveResource
            && (configuration.Quorum.Mode != QuorumMode.TwoNode
                || !(ring.Node.HoldsNoResources || configuration.Nodes.Any(static each => each.FencingLevels.Count > 0))),
        CancellationToken.None);

    /// <summary>Lets the keeper run the resources without a daemon for the given time, or indefinitely if it is null.</summary>
    /// <returns>False if that is unsafe, because other nodes might start the same resources meanwhile.</returns>
    private async Task<bool> TryKeepResourcesRunningAsync(TimeSpan? gracePeriod)
    {
        await WaitWhileAsync(static loop => loop.Node is { Quorum.IsQuorate: true, Resources.IsPrimary: false }, AcknowledgementTimeout);
        await WaitWhileAsync(static loop => loop.Node.IsAwaitingKeeper, KeeperTimeout);
        var until = gracePeriod is { } limited ? LeasePage.MonotonicNowNs + (long)limited.TotalNanoseconds : LeasePage.UnlimitedDeadline;
        using var timeout = new CancellationTokenSource(AcknowledgementTimeout);
        try
        {
            if (!await host.InvokeAsync(loop => loop.Node.KeepResources(loop.Now, gracePeriod, loop), timeout.Token)) return false;
            while (true)
            {
                // Check and extend the lease in one ring thread step. A view change in between could add members that do not know of the
                // handover.
                if (await host.InvokeAsync(loop => TryExtendLease(loop, until), timeout.Token)) break;
                if (!await host.QueryAsync(static ring => ring.Node.CanRestartBeAcknowledged, timeout.Token)) return false;
                await Task.Delay(PollInterval, TimeProvider.System, timeout.Token);
            }
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        if (gracePeriod is { } limit) KeeperSessionLog.ResourcesKeptRunning(logger, node, (int)limit.TotalSeconds);
        else KeeperSessionLog.HeldResourcesKeptRunning(logger, node);
        return true;
    }

    /// <summary>Leaves resources to the grace, as a crash would. Returns false if releasing all of them does less harm.</summary>
    private async Task<bool> TryRestartWithinGraceAsync()
    {
        if (!await host.InvokeAsync(static loop => loop.Node.BeginRestartWithinGrace(loop.Now, loop), CancellationToken.None)) return false;
        KeeperSessionLog.RestartingWithinGrace(logger, node);
        if (!await WaitWhileAsync(static loop => loop.Node.IsPreparingRestart(loop.Now), deadline.Longest))
            Log.ResourcesNotReleased(logger, node);
        return true;
    }

    private async Task StayWhileVoteIsNeededAsync()
    {
        if (!await WaitWhileAsync(IsVoteNeeded, DeadlineCheckInterval))
        {
            KeeperSessionLog.StayingForQuorum(logger, node);
            var limit = deadline.Longest + (2 * RestartGracePeriod);   // the stops may begin only after another daemon's restart lease
            if (!await WaitWhileAsync(IsVoteNeeded, limit)) KeeperSessionLog.LeavingDespiteResources(logger, node);
        }

        // A later quorum may have only this disk to show that the grants have ended. Without it, that quorum waits for their nodes.
        await WaitWhileAsync(static loop => !loop.Node.Replication.IsFullyPersisted, AcknowledgementTimeout);

        static bool IsVoteNeeded(RingLoop loop) => loop.Node.IsVoteNeeded(loop.Now);
    }

    /// <summary>Returns false if the condition still holds after the timeout.</summary>
    private async Task<bool> WaitWhileAsync(Func<RingLoop, bool> condition, TimeSpan timeout)
    {
        for (var since = TimeProvider.System.GetTimestamp(); await host.InvokeAsync(condition, CancellationToken.None);)
        {
            var elapsed = TimeProvider.System.GetElapsedTime(since);
            if (elapsed >= timeout) return false;
            await Task.Delay(elapsed < SlowPollInterval ? PollInterval : SlowPollInterval, TimeProvider.System);
        }

        return true;
    }

    private bool TryExtendLease(RingLoop loop, long until)
    {
        if (!loop.Node.IsRestartAcknowledged) return false;
        // With a witness, a node that was confirmed down could be powered on and gain quorum before the next daemon starts.
        if (configuration.Quorum.Witness is not null) keeper.DiscardConfirmations();
        keeper.Lease.WriteFinal(until);
        return true;
    }

    /// <summary>Stops the local resources, so that they start on other nodes before this node leaves.</summary>
    private async Task StopLocalResourcesAsync(Action<RingLoop> release)
    {
        using var limit = new CancellationTokenSource();
        var (since, releasing) = (TimeProvider.System.GetTimestamp(), ReleaseAsync(release, limit.Token));
        while (await Task.WhenAny(releasing, Task.Delay(DeadlineCheckInterval, TimeProvider.System)) != releasing)
        {
            var hasFailedStop = resources.Current?.State is { } state && ReleaseDeadline.HasFailedStop(state);
            if (deadline.HasPassed(TimeProvider.System.GetElapsedTime(since), keeper.Status.IsResponding != false, hasFailedStop)
                || host.Completion.IsCompleted)
                await limit.CancelAsync();
        }

        await releasing;
    }

    private async Task ReleaseAsync(Action<RingLoop> release, CancellationToken cancellationToken)
    {
        try
        {
            await host.InvokeAsync(release, cancellationToken);
            await WaitUntilResourcesStoppedAsync(host, resources, cancellationToken);
        }
        catch (OperationCanceledException)
        {
            Log.ResourcesNotReleased(logger, node);
        }
    }
}
