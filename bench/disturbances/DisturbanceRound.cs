using System.Diagnostics;
using Membership.Bench.Failover;

namespace Membership.Bench.Disturbances;

/// <summary>The harm of one disturbance. Times are in seconds.</summary>
/// <param name="Kills">The processes that ended without being asked to stop.</param>
/// <param name="Restarts">The processes that were started.</param>
/// <param name="HealthyRestarts">Those that replaced a process on a node that was not singled out by the disturbance.</param>
/// <param name="IsExclusiveInterrupted">The exclusive service ended or did not run for a while; null if the system has none.</param>
/// <param name="ClientPause">The longest time for which the address did not answer.</param>
/// <param name="ServicePause">The longest time for which the ordinary or the exclusive service ran nowhere.</param>
internal sealed record Harm(
    int Fencings, int Kills, int Restarts, int HealthyRestarts, bool? IsExclusiveInterrupted, double ClientPause, double ServicePause,
    double AddressOverlap, double ExclusiveOverlap, double OrdinaryOverlap)
{
    /// <summary>Nothing happened that Membership promises to avoid.</summary>
    public bool IsAcceptable =>
        this is { Fencings: 0, HealthyRestarts: 0, IsExclusiveInterrupted: not true, AddressOverlap: 0, ExclusiveOverlap: 0 };
}

/// <summary>Runs one disturbance on a new cluster.</summary>
internal static class DisturbanceRound
{
    /// <summary>Longer than the hold-down of a node that has just joined.</summary>
    private static readonly TimeSpan CalmTime = TimeSpan.FromSeconds(6);

    /// <summary>Longer than Membership's grace, and than corosync's token and consensus timeouts together.</summary>
    private static readonly TimeSpan ObservationTime = TimeSpan.FromSeconds(12);

    public static async Task<Harm> RunAsync(
        DisturbedSystem system, Disturbance disturbance, string? logDirectory, CancellationToken cancellationToken)
    {
        using var bed = new FailoverTestBed(system.IsPair ? 2 : disturbance.Machines, addresses: 1, disturbance.Links);
        try
        {
            var services = new ServiceLog(bed);
            foreach (var machine in bed.Machines) machine.PowerOn(system.Install(bed, machine, services));
            await system.PrepareAsync(bed, services, cancellationToken);
            await FailoverTestBed.WaitUntilAsync(
                "the services to run on n1", TimeSpan.FromSeconds(90), () => IsReady(system, bed, services), cancellationToken,
                FailoverTestBed.SlowPollInterval);

            // The first readiness falls at a fixed point between two advertisements, which would favour one system.
            await Task.Delay(TimeSpan.FromSeconds(Random.Shared.NextDouble()), cancellationToken);
            var (since, timestamp) = (ServiceLog.Now, Stopwatch.GetTimestamp());
            var fencings = await CutPowerOnOrderAsync(bed, DisturbAsync(bed));
            var answers = bed.IpMonitor.GetResultsSince(timestamp);
            var (ordinary, exclusive, bystander) = (Read(ServiceLog.Ordinary), Read(ServiceLog.Exclusive), Read(ServiceLog.Bystander));
            List<ServiceRun> runs = [.. ordinary, .. exclusive, .. bystander];
            return new Harm(
                fencings, runs.Count(static run => !run.WasStoppedInOrder && run.Beats[^1] < ServiceLog.Now - ServiceLog.GapMax),
                CountStarts(runs), CountStarts(disturbance.HitsOwner ? bystander : runs),
                system.IsClusterManager && !disturbance.StopsOwner ? IsInterrupted(exclusive, since, disturbance.PauseSeconds) : null,
                answers.GetLongestDowntime(timestamp).TotalSeconds,
                Math.Max(ServiceLog.MeasurePause(ordinary, since), system.IsClusterManager ? ServiceLog.MeasurePause(exclusive, since) : 0),
                answers.GetSplitBrainTime().TotalSeconds,
                ServiceLog.MeasureOverlap(exclusive), ServiceLog.MeasureOverlap(ordinary));

            List<ServiceRun> Read(string service) => services.Read(service, since);
            int CountStarts(List<ServiceRun> some) => some.Count(run => run.Beats[0] > since);
        }
        finally
        {
            if (logDirectory is not null) bed.CopyLogs(logDirectory);
        }

        async Task DisturbAsync(FailoverTestBed disturbed)
        {
            if (disturbance.StopsOwner) system.Stop(disturbed.Machines[0]);
            await disturbance.InjectAsync(disturbed, cancellationToken);
            await Task.Delay(ObservationTime, cancellationToken);
        }
    }

    private static bool IsReady(DisturbedSystem system, FailoverTestBed bed, ServiceLog services) =>
        bed.FindSoleOwner(CalmTime) == bed.Machines[0] && services.IsRunningOn(ServiceLog.Ordinary, "n1")
        && (!system.IsClusterManager || (services.IsRunningOn(ServiceLog.Exclusive, "n1") && services.IsRunningOn(ServiceLog.Bystander, "n2")));

    /// <summary>Acts as the power supplies until a task has completed, and returns the number of machines that were fenced.</summary>
    private static async Task<int> CutPowerOnOrderAsync(FailoverTestBed bed, Task task)
    {
        var fencings = 0;
        while (await Task.WhenAny(task, Task.Delay(TimeSpan.FromMilliseconds(10))) != task)
        {
            foreach (var machine in bed.Machines.Where(static machine => machine.IsOrderedOff))
            {
                machine.PowerOff();
                fencings++;
            }
        }

        await task;
        return fencings;
    }

    private static bool IsInterrupted(List<ServiceRun> runs, double since, int pauseSeconds)
    {
        if (runs is not [var only]) return true;
        List<double> beats = [since, .. only.Beats.Where(beat => beat > since), ServiceLog.Now];
        return beats.Zip(beats.Skip(1)).Any(pair => pair.Second - pair.First > pauseSeconds + ServiceLog.GapMax);
    }
}
