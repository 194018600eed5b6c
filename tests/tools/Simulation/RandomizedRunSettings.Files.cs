using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation;

/// <content>
/// Simulates administrators who change the nodes, quorum settings and timeouts in the configuration file. The file reaches some nodes at
/// once and others later. Some daemons reload it, and others read it at their next start.
/// </content>
public sealed partial record RandomizedRunSettings
{
    private static readonly TimeSpan CopyDelayMax = TimeSpan.FromSeconds(8);

    /// <summary>The mean time between configuration file changes, in nanoseconds. Null if the file never changes.</summary>
    public long? ConfigurationChangeInterval { get; init; }

    /// <summary>
    /// Adds configuration changes to some runs, and removes disk loss from those without keepers. A node that loses its disk forgets the
    /// voter set, so the files of such nodes could form a second cluster (docs/guide/quorum.md).
    /// </summary>
    private static RandomizedRunSettings WithConfigurationChanges(RandomizedRunSettings swarm, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(15);
        if (!random.Chance(0.4) || swarm.HasFixedConfiguration) return swarm;
        // In these runs, a new disk comes with the current file.
        if (swarm.ClusterOptions.KeeperTiming is not null)
            return swarm with { ConfigurationChangeInterval = (long)random.NextLogUniform(2e9, 30e9) };
        StepKind[] kinds = [.. swarm.FaultKinds.Where(kind => kind is not StepKind.CrashWithoutDisk)];
        return swarm with
        {
            ConfigurationChangeInterval = (long)random.NextLogUniform(2e9, 30e9),
            FaultKinds = kinds.Length > 0 ? kinds : [StepKind.Crash],
        };
    }

    /// <summary>Schedules the installation of new configuration files until the faults end.</summary>
    internal void ScheduleConfigurationChanges(SimulatedCluster world, ulong seed)
    {
        if (ConfigurationChangeInterval is not { } meanInterval) return;
        var random = new SeededRandom(seed).Fork(16);
        for (var at = (double)meanInterval; at < FaultPhaseDuration.TotalNanoseconds;
            at += -Math.Log(1 - random.NextDouble()) * meanInterval)
        {
            var file = GenerateConfiguration(world, random);
            var isAtOnce = random.Chance(0.6);
            foreach (var host in world.Hosts)
            {
                var isReloaded = isAtOnce || random.Chance(0.5);
                var when = (long)at + (isAtOnce ? 0 : (long)(random.NextDouble() * CopyDelayMax.TotalNanoseconds));
                if (when >= FaultPhaseDuration.TotalNanoseconds) continue;
                if (isReloaded) world.ScheduleAt(when, () => { if (MayInstall(host, file)) host.ReloadConfiguration(file); });
                else if (random.Chance(0.5))
                    world.ScheduleAt(when, () => { if (MayInstall(host, file)) host.ReplaceConfigurationFile(file); });
            }
        }
    }

    /// <summary>Returns false if the file would let a node without a quorum record found a second cluster.</summary>
    private static bool MayInstall(SimulatedHost host, QuorumOptions file) =>
        !host.HasNoQuorumRecord && !(host.HasNeverJoined && file.Voters is [var only] && only.Node == host.Id);

    /// <summary>Restores the initial configuration file on all nodes.</summary>
    internal void RestoreInitialConfiguration(SimulatedCluster world)
    {
        if (ConfigurationChangeInterval is null) return;
        foreach (var host in world.Hosts) host.ReloadConfiguration(world.GetInitialConfiguration(host.Id));
    }

    /// <summary>
    /// Generates a random configuration. It always includes the first node, because otherwise unrelated nodes could form a cluster with the
    /// same name.
    /// </summary>
    private static QuorumOptions GenerateConfiguration(SimulatedCluster world, SeededRandom random)
    {
        var first = world.GetInitialConfiguration(world.Nodes[0]);
        var voters = random.Chance(0.4) ? first.Voters : [.. first.Voters.Where((_, index) => index == 0 || random.Chance(0.6))];
        if (voters.All(voter => voter.Votes == 0)) voters = [.. voters.Select(voter => voter with { Votes = 1 })];
        var file = first with
        {
            Voters = voters,
            TieBreakerNodes = [.. first.TieBreakerNodes.Where(node => voters.Any(voter => voter.Node == node))],
            WaitForAll = random.Chance(0.2),
        };
        // The configuration check requires this.
        if (file.Mode == QuorumMode.TwoNode && voters.Count != 2) file = file with { Mode = QuorumMode.Majority };
        if (random.Chance(0.7)) return file;
        return random.Chance(0.5)
            ? file with { LeaseDuration = TimeSpan.FromMilliseconds(550), LinkDownTimeout = TimeSpan.FromMilliseconds(150) }
            : file with { LeaseDuration = TimeSpan.FromMilliseconds(2200), LinkDownTimeout = TimeSpan.FromMilliseconds(600) };
    }
}
