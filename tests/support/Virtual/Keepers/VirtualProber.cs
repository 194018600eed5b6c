using Membership.Failover;

namespace Membership.Virtual;

/// <summary>Runs the activity probes of a simulated keeper. Probes can be slow or hang.</summary>
/// <remarks>A probe looks at the host when it begins, so its result is as stale as a real one can be.</remarks>
internal sealed class VirtualProber(SimulatedCluster world, SimulatedHost host, SeededRandom random)
{
    /// <summary>The time in nanoseconds after which the keeper gives up on a hanging probe.</summary>
    private const long ProbeTimeout = 5_000_000_000;

    private const long MinDelay = 1_000_000;
    private const long MaxDelay = 30_000_000;

    private readonly HashSet<string> _lastReportedInactive = [];
    private (long Delay, long Until) _slowdown;

    /// <summary>Makes probes that begin within the duration take at least the given delay. Both are in nanoseconds.</summary>
    public void Delay(long delay, long duration) => _slowdown = (delay, world.Now + duration);

    public void Repair() => _slowdown = default;

    /// <summary>Runs a probe. The result is lost if the keeper dies first.</summary>
    public void Run(ulong number, IReadOnlyList<ResourceSpec> targets, Action<ActivityProbeResult> onResult)
    {
        var keeper = host.Keeper;
        var delay = world.KeeperTiming is null ? MinDelay : (long)random.NextLogUniform(MinDelay, MaxDelay);
        if (world.Now < _slowdown.Until) delay = Math.Max(delay, _slowdown.Delay);
        var observations = targets.Where(spec => delay < ProbeTimeout && !keeper.Holds(spec.Name))
            .Select(spec => (spec.Name, Copy: host.Unmanaged.Find(spec.Name), Starts: keeper.CountStartCommands(spec.Name)))
            .ToList();
        var lookAlikes = targets.Where(spec => world.Services?.LooksActive(host, spec) == true).ToList();
        keeper.RunWhenAwake(Math.Min(delay, ProbeTimeout), () =>
        {
            observations.RemoveAll(each => each.Starts != keeper.CountStartCommands(each.Name));
            foreach (var observation in observations) RecordResult(observation.Name, observation.Copy);
            var covered = observations.ToLookup(
                each => each.Copy is not null || lookAlikes.Exists(spec => spec.Name == each.Name), static each => each.Name);
            world.WriteTraceLine(
                host, $"probed: inactive [{string.Join(' ', covered[false])}], active [{string.Join(' ', covered[true])}]");
            onResult(new ActivityProbeResult(number, [.. covered[false]], [.. covered[true]]));
        });
    }

    private void RecordResult(string name, UnmanagedCopy? copy)
    {
        if (copy is null) _lastReportedInactive.Add(name);
        else if (!copy.WasFound) (copy.WasFound, copy.FollowsInactiveResult) = (true, _lastReportedInactive.Remove(name));
    }
}
