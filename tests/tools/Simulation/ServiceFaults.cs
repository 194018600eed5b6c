using Membership.Failover;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The extra faults of a run with <c>--services</c>. Operators start and stop services by hand, hold resources, add and remove one, and
/// stop nodes cleanly. Probes are slow or hang, and fence devices use their less common settings.
/// </summary>
/// <param name="Actions">The kinds of actions that this run takes.</param>
/// <param name="Interval">The mean time between two actions, in nanoseconds.</param>
public sealed record ServiceFaults(IReadOnlyList<ServiceAction> Actions, long Interval)
{
    /// <summary>The time in nanoseconds until a probe has found that a copy is gone: one hanging probe and one interval.</summary>
    public const long ProbeAllowance = 16_000_000_000;

    /// <summary>The share of runs with keeper faults that also have these faults, if the run options leave it to the seed.</summary>
    private const double RunShare = 0.5;

    /// <summary>The resource that reloads add and remove.</summary>
    private static readonly ResourceSpec Queue = new("queue", "systemd", "{}") { Exclusive = true };

    private static readonly string[] Services = ["web", "database", "database", "backup", Queue.Name];

    /// <summary>Adds these faults to the settings of some runs with keeper faults. All other random choices stay the same.</summary>
    internal static RandomizedRunSettings AddTo(RandomizedRunSettings swarm, ulong seed, bool? isRequested)
    {
        var random = new SeededRandom(seed).Fork(40);
        var isDrawn = random.Chance(RunShare);
        if (swarm.ClusterOptions.KeeperTiming is null || !(isRequested ?? isDrawn)) return swarm;
        // Reloading the resources also reloads the voters, which the configuration changes of a run schedule by their own rules.
        var actions = Enum.GetValues<ServiceAction>()
            .Where(action => random.Chance(0.7) && (action != ServiceAction.Reload || swarm.ConfigurationChangeInterval is null));
        return swarm with
        {
            ServiceFaults = new ServiceFaults([ServiceAction.StartByHand, .. actions], (long)random.NextLogUniform(0.7e9, 6e9)),
            ClusterOptions = swarm.ClusterOptions with
            {
                RecallsConfirmations = true,
                Resources =
                [
                    .. swarm.ClusterOptions.Resources.Select(spec =>
                        Services.Contains(spec.Name) ? spec with { Type = random.Chance(0.5) ? "script" : "systemd" } : spec),
                ],
                Fencing = swarm.ClusterOptions.Fencing is not { } fencing
                    ? null
                    : fencing with
                    {
                        LevelCount = 1 + random.Next(3),
                        LevelFailureRate = 0.5,
                        StaysOff = random.Chance(0.3),
                        ForLocks = random.Chance(0.4),
                        MaxLateSwitchDelay = random.Chance(0.25) ? (long)random.NextLogUniform(6e9, 40e9) : 0,
                    },
            },
        };
    }

    /// <summary>Schedules the actions. All of them are over when the faults end.</summary>
    internal void Schedule(SimulatedCluster world, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(41);
        var end = (long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds - 1;
        for (var at = 0L; at < end; at += (long)(-Math.Log(1 - random.NextDouble()) * Interval))
        {
            var (action, host) = (Actions[random.Next(Actions.Count)], world.Hosts[random.Next(world.Hosts.Count)]);
            var (name, until) = (Services[random.Next(Services.Length)], Math.Min(end, at + (long)random.NextLogUniform(0.5e9, 30e9)));
            var stream = new SeededRandom(random.NextUInt64());
            world.ScheduleAt(at, () => Run(action, world, host, name, until, stream));
        }
    }

    /// <summary>Repairs the probes, stops all unmanaged copies and gives all hosts the same resources.</summary>
    internal void End(SimulatedCluster world)
    {
        foreach (var host in world.Hosts)
        {
            host.RepairProbes();
            foreach (var name in Services)
            {
                host.SetServiceEnabledAtBoot(name, isEnabled: false);
                if (host.RunsUnmanagedCopy(name)) host.StopServiceByHand(name);
            }

            if (Actions.Contains(ServiceAction.Reload)) host.ReloadResources(world.Hosts[0].ResourceFile);
        }
    }

    /// <summary>Releases all holds.</summary>
    internal static void ReleaseHolds(SimulatedHost host)
    {
        foreach (var name in Services.Distinct())
            host.SubmitOperatorCommand(new Operation.ResourceCommand(name, ResourceAction.Release, default));
    }

    private static void Run(ServiceAction action, SimulatedCluster world, SimulatedHost host, string name, long until, SeededRandom random)
    {
        switch (action)
        {
            case ServiceAction.StartByHand:
                host.StartServiceByHand(name);
                world.ScheduleAt(until, () => { if (host.RunsUnmanagedCopy(name)) host.StopServiceByHand(name); });
                break;
            case ServiceAction.StopByHand: FindRunning(world, name)?.StopServiceByHand(name); break;
            case ServiceAction.EnableAtBoot: host.SetServiceEnabledAtBoot(name, isEnabled: true); break;
            case ServiceAction.Hold: Hold(world, host, name, until, random); break;
            case ServiceAction.SlowProbes: host.DelayProbes((long)random.NextLogUniform(0.1e9, 4.9e9), until - world.Now); break;
            case ServiceAction.HangingProbes: host.HangProbes(until - world.Now); break;
            case ServiceAction.CleanStop: StopCleanly(world, host, until); break;
            case ServiceAction.Reload: Reload(world, host, until, random); break;
            default: throw new ArgumentOutOfRangeException(nameof(action));
        }
    }

    /// <summary>Holds a resource. During half of the holds, the operator moves the service by hand.</summary>
    private static void Hold(SimulatedCluster world, SimulatedHost host, string name, long until, SeededRandom random)
    {
        host.SubmitOperatorCommand(new Operation.ResourceCommand(name, ResourceAction.Hold, default));
        if (random.Chance(0.5))
        {
            world.ScheduleAt(random.Between(world.Now, until), () =>
            {
                FindRunning(world, name)?.StopServiceByHand(name);
                world.Hosts[random.Next(world.Hosts.Count)].StartServiceByHand(name);
            });
        }

        world.ScheduleAt(until, () => host.SubmitOperatorCommand(new Operation.ResourceCommand(name, ResourceAction.Release, default)));
    }

    /// <summary>Stops a daemon and starts it again later. If it has not ended by then, the service manager kills it.</summary>
    private static void StopCleanly(SimulatedCluster world, SimulatedHost host, long until)
    {
        if (!host.IsRunning) return;
        var generation = host.DaemonGeneration;
        host.StopCleanly();
        world.ScheduleAt(until, () =>
        {
            if (host.DaemonGeneration != generation || !host.HasMainsPower) return;
            host.Crash();
            host.Start(hasDisk: true);
        });
    }

    /// <summary>Adds or removes a resource in all files. Half of the time, the added service is already running.</summary>
    private static void Reload(SimulatedCluster world, SimulatedHost host, long until, SeededRandom random)
    {
        var isAdded = !host.ResourceFile.Contains(Queue);
        if (isAdded && random.Chance(0.5)) host.StartServiceByHand(Queue.Name);
        IReadOnlyList<ResourceSpec> file = isAdded ? [.. world.InitialResources, Queue] : world.InitialResources;
        var latest = random.Chance(0.7) ? world.Now : until;
        foreach (var each in world.Hosts) world.ScheduleAt(random.Between(world.Now, latest), () => each.ReloadResources(file));
    }

    private static SimulatedHost? FindRunning(SimulatedCluster world, string name) =>
        world.Hosts.FirstOrDefault(host => host.RunsService(name));
}

/// <summary>The kinds of actions of <see cref="ServiceFaults"/>.</summary>
public enum ServiceAction
{
    StartByHand,
    StopByHand,
    EnableAtBoot,
    Hold,
    SlowProbes,
    HangingProbes,
    CleanStop,
    Reload,
}
