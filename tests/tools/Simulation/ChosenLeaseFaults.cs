using Membership.Dlm;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The extra clients of a run with <c>--chosen-leases</c>. They compete with those of <see cref="LockRestartFaults"/> under leases of
/// different lengths, and are paused, disconnected and killed.
/// </summary>
internal static class ChosenLeaseFaults
{
    private const long Second = 1_000_000_000;

    private static readonly TimeSpan LeaseMax = TimeSpan.FromSeconds(8);

    /// <summary>Runs until the leases of lost clients have ended, at most for as long as that may take. Returns the time.</summary>
    public static long AwaitExpiry(SimulatedCluster world)
    {
        world.RunTo(
            world.Now + (2 * (long)LeaseMax.TotalNanoseconds), () =>
                world.Hosts.All(static host => host.Node?.Locks.HasLongLeases != true));
        return world.Now;
    }

    public static void Schedule(SimulatedCluster world, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(87);
        var end = (long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds;
        foreach (var host in world.Hosts.Concat(world.Hosts))
        {
            var lease = TimeSpan.FromMilliseconds(random.Between(1500, (long)LeaseMax.TotalMilliseconds));
            var client = new ChosenLeaseClient(world, host, lease, moves: random.Chance(0.4));
            for (var at = 0L; at < end; at += random.Between(1, 3 * Second))
            {
                var name = LockRestartFaults.LockNames[random.Next(LockRestartFaults.LockNames.Length)];
                var mode = random.Chance(0.7) ? LockMode.Exclusive : LockMode.ProtectedRead;
                world.ScheduleAt(at, () => client.Request(name, mode));
                world.ScheduleAt(at + (long)random.NextLogUniform(0.05e9, 12e9), () => client.Release(name));
            }

            for (var at = random.Between(1, 20 * Second); at < end; at += random.Between(1, 20 * Second))
            {
                var pause = (long)random.NextLogUniform(0.3e9, 12e9);
                world.ScheduleAt(at, random.Next(4) switch { 0 => client.Kill, 1 => client.Disconnect, _ => () => client.Freeze(pause) });
            }
        }
    }
}
