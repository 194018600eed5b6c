using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// Checks that the cluster powers fenced hosts back on in time after all faults have ended (I56). If no view is able to do so, a simulated
/// operator does.
/// </summary>
internal sealed class PowerRestoreCheck(SimulatedCluster world)
{
    private const long Second = 1_000_000_000;

    /// <summary>
    /// The time limit for powering a host back on. A node waits up to a minute after failed attempts, waits for nodes that have precedence,
    /// and waits for a daemon that is expected to restart.
    /// </summary>
    private const long PowerOnTimeout = 130 * Second;

    /// <summary>The time within which nodes that can reach each other have formed a view.</summary>
    private const long ViewTimeout = 90 * Second;

    /// <summary>The time within which an operator command takes effect.</summary>
    private const long OperatorCommandTime = 3 * Second;

    /// <summary>Runs the simulation until all hosts have power and no power-off request is pending.</summary>
    public void WaitUntilAllPoweredOn()
    {
        if (world.MaxBootTime == 0) return;
        world.RunTo(world.Hosts.Max(static host => host.Outlets?.LateSwitchesEndAt ?? 0));

        // A partition that has just ended can still get a node fenced.
        var mayLosePower = world.WasAnyFencingRequested || world.IsFencingInProgress || world.FencingOptions is { StaysOff: true };
        var (timeWithActor, timeWithoutActor, stableTime) = (0L, 0L, mayLosePower ? 0 : OperatorCommandTime);
        while ((stableTime < OperatorCommandTime || world.Hosts.Any(static host => host.IsPoweredOffByFencing))
            && world.History.Violations.Count == 0)
        {
            var actor = world.Hosts.FirstOrDefault(CanPowerOnHosts);
            if (actor is not null) RequestPowerOn(actor);
            world.RunTo(world.Now + Second);
            if (actor is null) timeWithoutActor += Second;
            else timeWithActor += Second;
            var isStable = actor is not null && !world.IsFencingInProgress && !world.Hosts.Any(static host => host.IsPoweredOffByFencing);
            stableTime = isStable ? stableTime + Second : 0;
            foreach (var host in world.Hosts.Where(static host => host.IsPoweredOffByFencing))
            {
                // The cluster cannot know of a command that a device executes long after its timeout.
                if (timeWithoutActor >= ViewTimeout || host.Outlets is { HasSwitchedLate: true }
                    || actor?.Node is { } node && node.Resources.PermanentlyDown.Contains(host.Id))
                    host.PowerOnManually();
                else if (timeWithActor >= PowerOnTimeout)
                    throw new InvariantViolationException(
                        "I56",
                        $"node {host.Id} was fenced, and node {actor?.Id} did not power it back on within {timeWithActor / Second} s");
            }
        }

        world.RunTo(world.Now + world.MaxBootTime, () => world.Hosts.All(static host => host.IsRunning));
    }

    /// <summary>Asks for power for the hosts that an operator wanted off, and for those that stay off after fencing.</summary>
    private void RequestPowerOn(SimulatedHost actor)
    {
        var staysOff = world.FencingOptions is { StaysOff: true };
        foreach (var host in world.Hosts.Where(host => world.WasFencingRequested(host.Id) || (staysOff && host.IsPoweredOffByFencing)))
            actor.SubmitOperatorCommand(new Operation.PowerCommand(host.Id, true));
    }

    private static bool CanPowerOnHosts(SimulatedHost host) => host.Node is { Quorum.IsQuorate: true, Resources.IsPrimary: true };
}
