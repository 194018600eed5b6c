using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>
/// Checks that persistent faults cause no unnecessary outage: healthy resources keep running, and a healthy majority keeps quorum.
/// </summary>
internal sealed class AvailabilityMonitor(SimulatedCluster world, SoakSettings settings)
{
    private const long Minute = 60_000_000_000;

    private readonly long _firstDisruptionTime =
        settings.Faults.Where(static fault => fault.IsDisruptive).Min(static fault => (long?)fault.At) ?? long.MaxValue;
    private readonly bool _isMajorityHealthy = IsMajorityHealthy(settings);
    private int? _viewCountWhenFormed;
    private long _lastServedTime;

    /// <summary>Checks availability. Called at short intervals while the faults last.</summary>
    public void Check()
    {
        var isServed = world.Hosts.Any(static host => host.ServesResource(SoakSettings.OrdinaryResourceName));
        if (isServed) _lastServedTime = world.Now;
        if (world.Now < _firstDisruptionTime) CheckUndisturbed();

        // The limit is generous, because hold-down excludes a flapping node for a minute and a fencing operation may have to time out.
        var limit = (5 * Minute) + (3 * settings.ViewChangeTimeMax)
            + (long)(3 * (settings.World.Fencing?.PowerOffTimeout.TotalNanoseconds ?? 0));
        if (_isMajorityHealthy && _viewCountWhenFormed is not null && world.Now - _lastServedTime > limit)
            throw new InvariantViolationException("I52",
                $"{SoakSettings.OrdinaryResourceName} has not run for {limit / Minute} minutes, though a majority of the nodes is healthy");
    }

    /// <summary>
    /// Checks that once the cluster has formed, failures of resources, probes, links and fence devices neither change the view nor stop
    /// other resources.
    /// </summary>
    private void CheckUndisturbed()
    {
        var isFullyFormed = world.Hosts.All(
            host => host.LastRegularView?.Members.Count == world.Hosts.Count && host.Node is { Resources.IsClear: true });
        if (_viewCountWhenFormed is null && isFullyFormed && world.Now > settings.ViewChangeTimeMax
            && IsRunning(SoakSettings.OrdinaryResourceName) && IsRunning(SoakSettings.ExclusiveResourceName))
            _viewCountWhenFormed = world.History.RegularViewCount;
        if (_viewCountWhenFormed is not { } views) return;
        if (world.History.RegularViewCount != views)
            throw new InvariantViolationException("I15", "the view changed although no injected fault explains it");
        if (!IsRunning(SoakSettings.OrdinaryResourceName) || !IsRunning(SoakSettings.ExclusiveResourceName))
            throw new InvariantViolationException("I52", "a healthy resource stopped although no injected fault explains it");
    }

    private bool IsRunning(string resource) => world.Hosts.Any(host => host.ServesResource(resource));

    /// <summary>Returns whether the nodes unaffected by disruptive faults have more than half of the votes.</summary>
    private static bool IsMajorityHealthy(SoakSettings settings)
    {
        var nodes = settings.World.NodeCount;
        var affected = settings.Faults.Where(static fault => fault.IsDisruptive).SelectMany(fault => fault.Kind switch
        {
            PersistentFaultKind.StopFails => Enumerable.Range(0, nodes),
            PersistentFaultKind.LossyNetwork => [],
            PersistentFaultKind.Partition =>
                2 * (fault.Node + 1) < nodes ? Enumerable.Range(0, fault.Node + 1) : Enumerable.Range(0, nodes).Skip(fault.Node + 1),
            PersistentFaultKind.OneWayCut => [fault.Node, (fault.Node + 1) % nodes],
            _ => [fault.Node],
        }).ToHashSet();
        return 2 * Votes(settings.Quorum.Voters.Where((_, position) => !affected.Contains(position))) > Votes(settings.Quorum.Voters);

        static long Votes(IEnumerable<Voter> voters) => voters.Sum(static voter => (long)voter.Votes);
    }
}
