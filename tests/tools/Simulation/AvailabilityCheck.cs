using Membership.Failover;
using Membership.KeeperContract;
using Membership.Node;
using Membership.Replication;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// Checks the availability guarantee after a node fails in a quiet cluster (I52). Every resource that is allowed to run must restart in
/// time without an operator. An exclusive resource must restart once its node is back or has been correctly confirmed down.
/// </summary>
/// <remarks>Without this liveness check, a cluster that blocked all resources would satisfy every safety invariant.</remarks>
internal sealed class AvailabilityCheck(SimulatedCluster world, RandomizedRunSettings swarm, ulong seed)
{
    private const long Second = 1_000_000_000;

    /// <summary>
    /// Extra time for view changes, messages and disk writes, on top of the time that leases, keepers and services need. In nanoseconds.
    /// </summary>
    private const long ExtraTimeAllowance = 2 * Second;

    private readonly SeededRandom _random = new SeededRandom(seed).Fork(28);
    // Not null: this check is used only in runs with keepers.
    private readonly KeeperDelays _keeperTiming = swarm.ClusterOptions.KeeperTiming!;

    /// <summary>The time until all leases outside a new view have expired, measured by the slowest clock.</summary>
    private long LeaseExpiryDuration =>
        (long)(ReplicationOptions.LeaseDurationFor(swarm.ClusterOptions.LinkDownTimeout).TotalNanoseconds * 1.2 * 1.1);

    /// <summary>
    /// The time until a witness grants its votes to the surviving node, if another node may still hold a grant or the witness has lost its
    /// record of grants.
    /// </summary>
    private long WitnessGrantTime => swarm.TwoNodeQuorum == TwoNodeQuorumKind.WithWitness ? 10 * Second : 0;

    /// <summary>The time for which other nodes leave a keeper's resources in place while its daemon restarts gracefully.</summary>
    private long RestartGraceDuration => swarm.FaultKinds.Contains(StepKind.OrderlyRestart) ? 12 * Second : 0;

    /// <summary>The grace, and the longest time that the others allow for it.</summary>
    private long GraceDuration => (long)((swarm.ClusterOptions.Grace ?? TimeSpan.Zero).TotalNanoseconds * 1.2 * 1.1);

    /// <summary>Whether all tables know that every start is complete. Until then, they may also suspect an unmanaged copy.</summary>
    private bool AreStartsReported =>
        world.Hosts.All(static host => host.Node?.Resources.Resources.All(static each => each.State != ResourceState.Starting) != false);

    /// <summary>An upper bound on the duration of a fencing operation, measured by any clock.</summary>
    private long MaxFencingDuration => (long)((swarm.ClusterOptions.Fencing?.PowerOffTimeout ?? TimeSpan.Zero) * 3).TotalNanoseconds;

    /// <summary>The time to move a chain of two dependent resources: two stops and two starts.</summary>
    private long ResourceMoveDuration => 2 * (_keeperTiming.MaxStopTime + _keeperTiming.MaxStartTime);

    /// <summary>
    /// Powers off one more host, and checks that all resources run again in time. Must be called when all nodes are present and all faults
    /// have ended.
    /// </summary>
    public void VerifyFailoverAfterPowerLoss()
    {
        var check = 0;
        world.RunTo(world.Now + WitnessGrantTime, () =>
            ++check % 16 == 0 && world.Hosts.All(static host => host.Node is { Quorum.IsQuorate: true }));
        world.RunTo(world.Now + Second);   // let operator commands that were issued without quorum be ordered first
        swarm.RevertOperatorCommands(world);
        // Clear failures: a resource that was killed four times on a node avoids that node for a while.
        foreach (var spec in world.Hosts[0].ResourceFile)
            world.Hosts[0].SubmitOperatorCommand(new Operation.ResourceCommand(spec.Name, ResourceAction.Clear, default));
        AwaitResourcesRunning(
            _keeperTiming.MaxResponseTime + LeaseExpiryDuration + WitnessGrantTime + (2 * ResourceMoveDuration) + ExtraTimeAllowance
            + (swarm.ServiceFaults is null ? 0 : ServiceFaults.ProbeAllowance),
            "all nodes joined", static _ => true);
        if (world.Hosts.Count < 2 || world.History.Violations.Count > 0) return;

        // A released resource still needs proof of its stop until its keeper has confirmed the weaker policy (I79).
        if (swarm.ServiceFaults is not null) world.RunTo(world.Now + ExtraTimeAllowance);

        // The commands that end a standby would be lost with their node if it lost power before they were ordered.
        world.RunTo(world.Now + ExtraTimeAllowance, () => world.Hosts.All(static host => host.Node?.Resources.Standby is null or []));
        if (MaxFencingDuration > 0) world.RunTo(world.Now + MaxFencingDuration, () => !world.IsFencingInProgress);
        if (swarm.ServiceFaults is not null) world.RunTo(world.Now + ExtraTimeAllowance, () => AreStartsReported);
        var lost = world.Hosts.FirstOrDefault(static host => host.HoldsResource("database")) ?? world.Hosts[0];
        lost.LosePower();
        var survivor = world.Hosts[(lost.NodeIndex + 1 + _random.Next(world.Hosts.Count - 1)) % world.Hosts.Count];
        world.RunTo(world.Now + LeaseExpiryDuration + WitnessGrantTime + ExtraTimeAllowance);
        if (survivor.Node is { Quorum.IsQuorate: true })
        {
            AwaitResourcesRunning(
                _keeperTiming.MaxResponseTime + ResourceMoveDuration, $"node {lost.Id} lost power",
                spec => !IsInExclusiveGroup(spec) && (swarm.TwoNodeQuorum != TwoNodeQuorumKind.TwoNode || spec.ServesBothPartitions));
            if (GetTimeUntilFenced(lost, survivor.Node) is { } time)
                AwaitResourcesRunning(time + ResourceMoveDuration, $"node {lost.Id} was fenced", static _ => true);
            else if (_random.Chance(0.5))
            {
                survivor.SubmitOperatorCommand(new Operation.ConfirmDown(lost.Id));
                AwaitResourcesRunning(
                    ResourceMoveDuration + ExtraTimeAllowance, $"an operator confirmed that node {lost.Id} is down", static _ => true);
            }
        }

        lost.Start(hasDisk: true);
        new PowerRestoreCheck(world).WaitUntilAllPoweredOn();
        world.RunTo(world.Now + (long)(2 * (swarm.ClusterOptions.TokenTimeout + swarm.ClusterOptions.ConsensusTimeout)).TotalNanoseconds
            + ExtraTimeAllowance);
        AwaitResourcesRunning(
            _keeperTiming.MaxResponseTime + LeaseExpiryDuration + WitnessGrantTime + (2 * ResourceMoveDuration), $"node {lost.Id} rejoined",
            static _ => true);
    }

    /// <summary>
    /// Returns the time from the expiry of all earlier leases until a fence device or watchdog proves that the failed host is off. Returns
    /// null if neither can prove it.
    /// </summary>
    private long? GetTimeUntilFenced(SimulatedHost lost, MembershipNode survivor)
    {
        if (swarm.ClusterOptions.Fencing is not { } power) return null;
        var fencingAttempts = survivor.Resources.Fencing.FirstOrDefault(machine => machine.Node == lost.Id)?.RecentAttempts.Count ?? 0;
        if (lost.PowerStatus == PowerStatus.Off
            || (lost.PowerStatus == PowerStatus.On && fencingAttempts < NodeFencingState.AttemptsPerHourMax))
            return (world.Hosts.Count * 6 * Second)
                + (long)((4 * power.PowerOffTimeout) + (3 * power.TwoNodeFencingDelay)).TotalNanoseconds;
        var mayActAlone = survivor.Quorum.NodesQuorateAlone.Contains(lost.Id)
            || survivor.Quorum.PossiblyActiveAbsentNodes.Contains(lost.Id);
        return lost.HasWatchdog && !mayActAlone
            ? (long)(power.WatchdogTimeouts[lost.NodeIndex] * 2.4 * 1.2) + LeaseExpiryDuration + ExtraTimeAllowance
            : null;
    }

    private void AwaitResourcesRunning(long time, string afterEvent, Func<ResourceSpec, bool> mustRun)
    {
        time += RestartGraceDuration + GraceDuration;
        var (since, check) = (world.Now, 0);
        if (world.RunTo(since + time, () => ++check % 16 == 0 && FindStoppedResource(mustRun) is null)
            || world.History.Violations.Count > 0)
            return;
        if (FindStoppedResource(mustRun) is not { } name) return;
        var reportedStates = world.Hosts.Where(static host => host.Node is { Resources.IsPrimary: true })
            .Select(host =>
                $"node {host.Id}: {string.Join("; ", host.Node!.Resources.Resources.Where(resource => resource.Spec.Name == name).Select(resource => $"{resource.State} on {resource.Owner}, {resource.Reason}"))}");
        throw new InvariantViolationException(
            "I52", $"{name} is not running {time / 1e9:F1} s after {afterEvent} ({string.Join("; ", reportedStates)})");
    }

    private bool IsInExclusiveGroup(ResourceSpec spec)
    {
        var resources = world.Hosts[0].ResourceFile;
        return spec.Exclusive || (world.Grace is not null && resources.Any(other => other.Exclusive && FindHead(other) == FindHead(spec)));

        string FindHead(ResourceSpec each) =>
            each.With is { } leader ? FindHead(resources.First(other => other.Name == leader)) : each.Name;
    }

    private string? FindStoppedResource(Func<ResourceSpec, bool> mustRun) =>
        world.Hosts[0].ResourceFile
            .Where(spec => spec.CopyOf is null || world.Hosts.Any(host => host.IsRunning && spec.MayRunOn(host.Id)))
            .FirstOrDefault(spec => mustRun(spec) && !world.Hosts.Any(host => host.ServesResource(spec.Name)))?.Name;
}
