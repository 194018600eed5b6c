using Membership.Failover;
using Membership.KeeperContract;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The extra faults of a run with <c>--readiness</c>: keepers report at random that they could not start some resources, and operators
/// restart resources.
/// </summary>
/// <remarks>
/// The reports are wrong, and the last ones stay when the faults end. So the availability check (I52) shows that no report keeps a service
/// down or makes it move forever.
/// </remarks>
/// <param name="Interval">The mean time between two actions, in nanoseconds.</param>
public sealed record ReadinessFaults(long Interval)
{
    /// <summary>The share of runs with keeper faults that also have these faults, if the run options leave it to the seed.</summary>
    private const double RunShare = 0.4;

    /// <summary>Adds these faults to the settings of some runs with keeper faults. All other random choices stay the same.</summary>
    internal static RandomizedRunSettings AddTo(RandomizedRunSettings swarm, ulong seed, bool? isRequested)
    {
        var random = new SeededRandom(seed).Fork(42);
        var isDrawn = random.Chance(RunShare);
        return swarm.ClusterOptions.KeeperTiming is not null && (isRequested ?? isDrawn)
            ? swarm with { ReadinessFaults = new ReadinessFaults((long)random.NextLogUniform(0.3e9, 6e9)) }
            : swarm;
    }

    internal void Schedule(SimulatedCluster world, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(43);
        var names = world.InitialResources.Select(static spec => spec.Name).ToList();
        var end = (long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds;
        for (var at = 0L; at < end; at += (long)(-Math.Log(1 - random.NextDouble()) * Interval))
        {
            var host = world.Hosts[random.Next(world.Hosts.Count)];
            var restart = new Operation.ResourceCommand(names[random.Next(names.Count)], ResourceAction.Restart, default);
            var cause = at % 2 == 0 ? NotReadyCause.UnitMissing : NotReadyCause.NoCarrier;   // the latter lowers an owner's rank too
            NotReadyResource[] notReady = [.. names.Where(_ => random.Chance(0.3)).Select(name => new NotReadyResource(name, cause))];
            if (random.Chance(0.7)) world.ScheduleAt(at, () => host.ReportNotReady(notReady));
            else world.ScheduleAt(at, () => host.SubmitOperatorCommand(restart));
        }
    }
}
