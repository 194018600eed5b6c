using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Keeper;

/// <summary>Finds out why the daemon ends, and runs the <see cref="ShutdownHandover"/> on the ring thread.</summary>
/// <param name="node">The name of the local node.</param>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="keeper">Writes the lease that the keeper reads.</param>
/// <param name="logger">Logs what happens to the resources.</param>
internal sealed class HandoverDriver(string node, RingHost host, LocalKeeper keeper, ILogger logger) : IHandoverHost
{
    /// <summary>A departure or a reconnection can complete without a change of the resource state, so there is no event.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);

    private HostClock _clock;
    private string _resourceThatEndsWithDaemon = "";
    private long _finalLeaseEndNs;

    bool IHandoverHost.IsKeeperResponding => keeper.Status.IsResponding != false;

    /// <summary>Returns true if another daemon may follow this one after SIGTERM.</summary>
    public static async Task<bool> MayRestartAsync() => await QuerySignalAsync() != ShutdownKind.ForGood;

    /// <summary>Returns true if systemd is restarting this daemon.</summary>
    public static async Task<bool> IsRestartingAsync() => await QuerySignalAsync() == ShutdownKind.Restart;

    /// <summary>Announces the departure of a node that has no resources to hand over, unless systemd is restarting its daemon.</summary>
    /// <param name="isSignal">As in <see cref="HandOverAsync"/>.</param>
    public async Task DepartWithoutResourcesAsync(bool isSignal)
    {
        if (!isSignal || !await IsRestartingAsync()) await RunAsync(static _ => ShutdownKind.DepartureOnly, []);
    }

    /// <summary>Performs the handover and returns when the node may leave the cluster.</summary>
    /// <param name="isSignal">True for SIGTERM, which may be part of a restart. False for an explicit request to leave the cluster.</param>
    /// <param name="configuration">The active configuration.</param>
    /// <param name="resources">The resources with which the daemon has started.</param>
    public async Task HandOverAsync(bool isSignal, ClusterConfiguration configuration, IReadOnlyList<ResourceSpec> resources)
    {
        var kind = isSignal ? await QuerySignalAsync() : ShutdownKind.ForGood;
        await RunAsync(
            local => kind == ShutdownKind.PossibleRestart && !IsWrongGuessHarmless(local, configuration) ? ShutdownKind.ForGood : kind,
            resources);
    }

    void IHandoverHost.WriteFinalLease(Instant until)
    {
        _finalLeaseEndNs = _clock.ToHostTime(until);   // Instant.Never becomes LeasePage.UnlimitedDeadline
        keeper.Lease.WriteFinal(_finalLeaseEndNs);
    }

    void IHandoverHost.Report(HandoverEvent handoverEvent)
    {
        switch (handoverEvent)
        {
            case HandoverEvent.StoppingBeforeRestart:
                KeeperSessionLog.StoppingBeforeRestart(logger, node, _resourceThatEndsWithDaemon);
                break;
            case HandoverEvent.FencingFirst: KeeperSessionLog.FencingBeforeRestart(logger, node); break;
            case HandoverEvent.ResourcesKeptRunning:
                var seconds = (int)Math.Ceiling((_finalLeaseEndNs - LeasePage.MonotonicNowNs) / 1e9);
                KeeperSessionLog.ResourcesKeptRunning(logger, node, seconds);
                break;
            case HandoverEvent.HeldResourcesKeptRunning: KeeperSessionLog.HeldResourcesKeptRunning(logger, node); break;
            case HandoverEvent.RestartingWithinGrace: KeeperSessionLog.RestartingWithinGrace(logger, node); break;
            case HandoverEvent.ResourcesNotReleased: Log.ResourcesNotReleased(logger, node); break;
            case HandoverEvent.StayingForQuorum: KeeperSessionLog.StayingForQuorum(logger, node); break;
            case HandoverEvent.LeavingDespiteResources: KeeperSessionLog.LeavingDespiteResources(logger, node); break;
            case HandoverEvent.DepartureTimedOut:
                KeeperSessionLog.DepartureTimedOut(logger, node, (int)ShutdownHandover.DepartureTimeout.TotalSeconds);
                break;
            default: break;
        }
    }

    /// <summary>When PID 1 of a container exits, everything in the container ends with it.</summary>
    private static async Task<ShutdownKind> QuerySignalAsync() => await SystemdJobs.QueryOwnAsync() switch
    {
        UnitJob.Restart => ShutdownKind.Restart,
        UnitJob.NoUnit when Environment.ProcessId != 1 => ShutdownKind.PossibleRestart,
        _ => ShutdownKind.ForGood,
    };

    /// <summary>
    /// If no daemon follows, exclusive resources would be down until this node returns, and in two-node mode the other node would fence it
    /// or wait for it. The last node of a pair would only lose the orderly stop of its resources.
    /// </summary>
    private static bool IsWrongGuessHarmless(MembershipNode local, ClusterConfiguration configuration) =>
        local is { HoldsExclusiveResource: false, DoesRestartNeedWitness: false }
        && (configuration.Quorum.Mode != QuorumMode.TwoNode
            || (local is { HoldsNoResources: false, View.Members.Count: > 1 }
                && configuration.Nodes.All(static each => each.FencingLevels.Count == 0)));

    private async Task RunAsync(Func<MembershipNode, ShutdownKind> getKind, IReadOnlyList<ResourceSpec> resources)
    {
        ShutdownHandover? handover = null;
        try
        {
            while (!await host.InvokeAsync(Advance, CancellationToken.None)) await Task.Delay(PollInterval, TimeProvider.System);
        }
        catch (RingStoppedException)
        {
            // No handover is possible. The keeper stops the resources when the lease expires, and the others treat the node as failed.
        }

        bool Advance(RingLoop loop)
        {
            if (handover is null)
            {
                handover = new ShutdownHandover(loop.Node, this, getKind(loop.Node), resources);
                _clock = new(loop.Clock.ToMonotonicNanoseconds(default));
                _resourceThatEndsWithDaemon = loop.Node.ResourceThatEndsWithDaemon ?? "";
            }

            handover.Advance(loop.Now, loop);
            return handover.IsComplete;
        }
    }
}
