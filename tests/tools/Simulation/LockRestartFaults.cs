using Membership.Dlm;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The extra faults of a run with <c>--lock-restarts</c>: daemons give restart leases and return early or too late, while other daemons
/// crash and lose the lock table.
/// </summary>
internal static class LockRestartFaults
{
    private const long Second = 1_000_000_000;
    private const long DowntimeMax = 7 * Second;

    public static readonly string[] LockNames = ["orders", "invoices", "mail", "stock", "prices", "reports"];

    public static void Schedule(SimulatedCluster world, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(74);
        var end = (long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds;
        foreach (var host in world.Hosts.Concat(world.Hosts)) ScheduleWork(world, new ReclaimingLockClient(world, host), random, end);
        var crashShare = random.Next(3) * 0.3;
        for (var at = 4 * Second; at < end - DowntimeMax; at += (long)random.NextLogUniform(0.2e9, 10e9))
        {
            var host = world.Hosts[random.Next(world.Hosts.Count)];
            var downtime = (long)random.NextLogUniform(0.3e9, DowntimeMax);
            ScheduleDowntime(world, host, at, downtime, () => SimulatedLockRestart.Begin(world, host));
            if (!random.Chance(crashShare)) continue;
            var crashAt = at + (long)random.NextLogUniform(0.01e9, 2e9);
            foreach (var other in world.Hosts.Where(_ => random.Chance(0.7)))
                ScheduleDowntime(world, other, crashAt, random.Between(1, Second / 2), other.Crash);
        }
    }

    private static void ScheduleWork(SimulatedCluster world, ReclaimingLockClient client, SeededRandom random, long end)
    {
        for (var at = 0L; at < end; at += random.Between(1, 3 * Second))
        {
            var (name, mode) = (LockNames[random.Next(LockNames.Length)], random.Chance(0.7) ? LockMode.Exclusive : LockMode.ProtectedRead);
            world.ScheduleAt(at, () => client.Request(name, mode));
            world.ScheduleAt(at + (long)random.NextLogUniform(0.2e9, 12e9), () => client.Release(name));
        }
    }

    private static void ScheduleDowntime(SimulatedCluster world, SimulatedHost host, long at, long duration, Action stop) =>
        world.ScheduleAt(at, () =>
        {
            if (!host.IsRunning) return;
            var generation = host.DaemonGeneration;
            stop();
            world.ScheduleAt(at + duration, () =>
            {
                if (host.DaemonGeneration != generation) return;
                host.Crash();
                host.Start(hasDisk: true);
            });
        });
}
