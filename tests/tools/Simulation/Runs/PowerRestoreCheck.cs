using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation.Runs;

/// <summary>
/// Checks that the cluster powers fenced hosts back on in time after all faults have ended (I56). If no view is able to do so, a simulated
/// operator does.
/// </summary>
internal sealed class PowerRestoreCheck(SimulationRun run)
{
    private const long Second = SimulationRun.Second;

    /// <summary>
    /// The time limit for powering a host back on. A node waits up to a minute after failed attempts, waits for nodes that have precedence,
    /// and waits for a daemon that is expected to restart.
    /// </summary>
    private const long PowerOnTimeout = 130 * Second;

    /// <summary>The time within which nodes that can reach each other have formed a view.</summary>
    private const long ViewTimeout = 90 * Second;

    /// <summary>The time within which an operator command takes effect.</summary>
    private const long OperatorCommandTime = 3 * Second;

    private readonly SimulatedCluster _world = run.World;

    /// <summary>Runs the simulation until all hosts have power and no power-off request is pending.</summary>
    public void WaitUntilAllPoweredOn()
    {
        if (_world.MaxBootTime == 0) return;
        run.Advance(_world.Hosts.Max(static host => host.Outlets?.LateSwitchesEndAt ?? 0) - _world.Now);

        // A partition that has just ended can still get a node fenced.
        var mayLosePower = _world.WasAnyFencingRequested || _world.IsFencingInProgress || _world.FencingOptions is { StaysOff: true };
        var (timeWithActor, timeWithoutActor, stableTime) = (0L, 0L, mayLosePower ? 0 : OperatorCommandTime);
        while (stableTime < OperatorCommandTime || _world.Hosts.Any(static host => host.IsPoweredOffByFencing))
        {
            var actor = _world.Hosts.FirstOrDefault(CanPowerOnHosts);
            if (actor is not null) RequestPowerOn(actor);
            run.Advance(Second);
            if (actor is null) timeWithoutActor += Second;
            else timeWithActor += Second;
            var isStable = actor is not null && !_world.IsFencingInProgress && !_world.Hosts.Any(static host => host.IsPoweredOffByFencing);
            stableTime = isStable ? stableTime + Second : 0;
            foreach (var host in _world.Hosts.Where(static host => host.IsPoweredOffByFencing))
            {
                // The cluster cannot know of a command that a device executes long after its timeout.
                if (timeWithoutActor >= ViewTimeout || host.Outlets is { HasSwitchedLate: true } || HasMissedFencing(actor, host)
                    || actor?.Node is { } node && node.Resources.PermanentlyDown.Contains(host.Id))
                    host.PowerOnManually();
                else if (timeWithActor >= PowerOnTimeout)
                    throw new InvariantViolationException(
                        "I56",
                        $"node {host.Id} was fenced, and node {actor?.Id} did not power it back on within {timeWithActor / Second} s");
            }
        }

        run.Await(_world.MaxBootTime, () => _world.Hosts.All(static host => host.IsRunning));
    }

    /// <summary>Asks for power for the hosts that an operator wanted off, and for those that stay off after fencing.</summary>
    private void RequestPowerOn(SimulatedHost actor)
    {
        var staysOff = _world.FencingOptions is { StaysOff: true };
        foreach (var host in _world.Hosts.Where(host => _world.WasFencingRequested(host.Id) || (staysOff && host.IsPoweredOffByFencing)))
            actor.SubmitOperatorCommand(new Operation.PowerCommand(host.Id, true));
    }

    /// <summary>The witness can vote for nodes that took no part in a fencing. Their table then prevails, without a record of it.</summary>
    private bool HasMissedFencing(SimulatedHost? actor, SimulatedHost fenced) =>
        _world.Exemptions.Has(Exemption.WitnessDecided) && actor?.Node is { } node
        && !node.Resources.Fencing.Any(record => record.Node == fenced.Id && (record.IsPowerOnPending || record.RecentAttempts.Count > 0));

    private static bool CanPowerOnHosts(SimulatedHost host) => host.Node is { Quorum.IsQuorate: true, Resources.IsPrimary: true };
}
