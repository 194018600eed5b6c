using Membership.Failover;
using Membership.KeeperContract;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Checks the availability guarantee after a node fails in a quiet cluster (I52). Every resource that is allowed to run must restart in
/// time without an operator. An exclusive resource must restart once its node is back or has been correctly confirmed down.
/// </summary>
/// <remarks>Without this liveness check, a cluster that blocked all resources would satisfy every safety invariant.</remarks>
/// <param name="names">The resources that must run.</param>
internal sealed class AvailabilityCheck(SimulationRun run, HashSet<string> names)
{
    private const long Second = SimulationRun.Second;

    /// <summary>
    /// Extra time for view changes, messages and disk writes, on top of the time that leases, keepers and services need. In nanoseconds.
    /// </summary>
    private const long ExtraTimeAllowance = 2 * Second;

    /// <summary>The time until a probe has found that a copy is gone: one hanging probe and one interval.</summary>
    private const long ProbeAllowance = 16 * Second;

    private readonly SimulatedCluster _world = run.World;

    // Not null: this check is used only in runs with keepers.
    private readonly KeeperDelays _keeperTiming = run.Options.KeeperTiming!;

    /// <summary>The time until all leases outside a new view have expired, measured by the slowest clock.</summary>
    private long LeaseExpiryDuration =>
        (long)(ReplicationOptions.LeaseDurationFor(run.Options.LinkDownTimeout).TotalNanoseconds * 1.2 * 1.1);

    /// <summary>
    /// The time until a witness grants its votes to the surviving node, if another node may still hold a grant or the witness has lost its
    /// record of grants.
    /// </summary>
    private long WitnessGrantTime => run.Witness is null ? 0 : 10 * Second;

    /// <summary>The time for which other nodes leave a keeper's resources in place while its daemon restarts gracefully.</summary>
    private long RestartGraceDuration => Second * run.Schedule.Executed
        .Select(static step => step.Verb switch { "restart" or "restart-and-cut" => 36, "announced-restart" => 12, _ => 0 })
        .Append(0).Max();

    /// <summary>The grace, and the longest time that the others allow for it.</summary>
    private long GraceDuration => (long)(1.2 * 1.1
        * run.Options.Resources.Select(static spec => spec.Grace).Append(run.Options.Grace).Max().GetValueOrDefault().TotalNanoseconds);

    /// <summary>Whether all tables know that every start is complete. Until then, they may also suspect an unmanaged copy.</summary>
    private bool AreStartsReported =>
        run.Hosts.All(static host => host.Node?.Resources.Resources.All(static each => each.State != ResourceState.Starting) != false);

    /// <summary>An upper bound on the duration of a fencing operation, measured by any clock.</summary>
    private long MaxFencingDuration => (long)((run.Options.Fencing?.PowerOffTimeout ?? TimeSpan.Zero) * 3).TotalNanoseconds;

    /// <summary>The time to move a chain of two dependent resources: two stops and two starts.</summary>
    private long ResourceMoveDuration => 2 * (_keeperTiming.MaxStopTime + _keeperTiming.MaxStartTime);

    /// <summary>Waits until all nodes are quorate, and commands that were given without quorum have been ordered.</summary>
    public void AwaitQuorum()
    {
        run.Await(WitnessGrantTime + LeaseExpiryDuration, () => run.Hosts.All(static host => host.Node is { Quorum.IsQuorate: true }));
        run.Advance(Second);
    }

    public void AwaitAllRunning(string afterEvent) => AwaitResourcesRunning(
        _keeperTiming.MaxResponseTime + LeaseExpiryDuration + WitnessGrantTime + (2 * ResourceMoveDuration) + ExtraTimeAllowance
        + (run.Has("services") ? ProbeAllowance : 0),
        afterEvent, static _ => true);

    /// <summary>Powers off one more host of a complete cluster without faults, and checks that all resources run again in time.</summary>
    public void VerifyFailoverAfterPowerLoss(Step step)
    {
        // The last commands must have been ordered. A released resource needs proof of its stop until its keeper has confirmed the
        // weaker policy (I79).
        run.Advance(ExtraTimeAllowance);
        run.Await(MaxFencingDuration, () => !_world.IsFencingInProgress);
        run.Await(ExtraTimeAllowance, () => AreStartsReported);
        var lost = ResourceWorkload.FindOwner(run) ?? run.Hosts[0];
        lost.LosePower();
        var survivor = run.Hosts.Where(host => host != lost)
            .ElementAt(step.Count("survivor", 0, run.Hosts.Count - 2) % (run.Hosts.Count - 1));
        run.Advance(LeaseExpiryDuration + WitnessGrantTime + ExtraTimeAllowance);
        if (survivor.Node is { Quorum.IsQuorate: true })
        {
            AwaitResourcesRunning(
                _keeperTiming.MaxResponseTime + ResourceMoveDuration, $"node {lost.Id} lost power",
                spec => !IsInExclusiveGroup(spec) && (run.Quorum.Mode != QuorumMode.TwoNode || spec.ServesBothPartitions));
            if (GetTimeUntilFenced(lost, survivor.Node) is { } time)
                AwaitResourcesRunning(time + ResourceMoveDuration, $"node {lost.Id} was fenced", static _ => true);
            else if (step.Flag("confirms", 0.5))
            {
                survivor.SubmitOperatorCommand(new Operation.ConfirmDown(lost.Id));
                AwaitResourcesRunning(
                    ResourceMoveDuration + ExtraTimeAllowance, $"an operator confirmed that node {lost.Id} is down", static _ => true);
            }
        }

        lost.Start(hasDisk: true);
        new Recovery(run).AwaitOneView();
        AwaitAllRunning($"node {lost.Id} rejoined");
    }

    /// <summary>
    /// Returns the time from the expiry of all earlier leases until a fence device or watchdog proves that the failed host is off. Returns
    /// null if neither can prove it.
    /// </summary>
    private long? GetTimeUntilFenced(SimulatedHost lost, MembershipNode survivor)
    {
        if (run.Options.Fencing is not { } power) return null;
        var fencingAttempts = survivor.Resources.Fencing.FirstOrDefault(machine => machine.Node == lost.Id)?.RecentAttempts.Count ?? 0;
        if (lost.PowerStatus == PowerStatus.Off
            || (lost.PowerStatus == PowerStatus.On && fencingAttempts < NodeFencingState.AttemptsPerHourMax))
            return (run.Hosts.Count * 6 * Second)
                + (long)((4 * power.PowerOffTimeout) + (3 * power.TwoNodeFencingDelay)).TotalNanoseconds;
        var mayActAlone = survivor.Quorum.NodesQuorateAlone.Contains(lost.Id)
            || survivor.Quorum.PossiblyActiveAbsentNodes.Contains(lost.Id);
        return lost.Watchdog is { } watchdog && !mayActAlone
            ? (long)(watchdog.Timeout.TotalNanoseconds * 2.4 * 1.2) + LeaseExpiryDuration + ExtraTimeAllowance
            : null;
    }

    private void AwaitResourcesRunning(long time, string afterEvent, Func<ResourceSpec, bool> mustRun)
    {
        time += RestartGraceDuration + GraceDuration;
        if (run.Await(time, () => FindStoppedResource(mustRun) is null) || FindStoppedResource(mustRun) is not { } name) return;
        var reportedStates = run.Hosts.Where(static host => host.Node is { Resources.IsPrimary: true })
            .Select(host =>
                $"node {host.Id}: " + string.Concat(
                    from resource in host.Node!.Resources.Resources
                    where resource.Spec.Name == name
                    select $"{resource.State} on {resource.Owner}, {resource.Reason}"));
        throw new InvariantViolationException(
            "I52", $"{name} is not running {time / 1e9:F1} s after {afterEvent} ({string.Join("; ", reportedStates)})");
    }

    private bool IsInExclusiveGroup(ResourceSpec spec)
    {
        var resources = run.Hosts[0].ResourceFile;
        return spec.Exclusive || resources.Any(other =>
            other.Exclusive && (other.Name == spec.With || (_world.Grace is not null && FindHead(other) == FindHead(spec))));

        string FindHead(ResourceSpec each) =>
            each.With is { } leader ? FindHead(resources.First(other => other.Name == leader)) : each.Name;
    }

    private string? FindStoppedResource(Func<ResourceSpec, bool> mustRun) =>
        run.Hosts[0].ResourceFile
            .Where(spec => names.Contains(spec.Name) && run.Hosts.Any(host => host.IsRunning && spec.MayRunOn(host.Id)))
            .FirstOrDefault(spec => mustRun(spec) && !run.Hosts.Any(host => host.ServesResource(spec.Name)))?.Name;
}
