using Membership.Quorum;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Administrators change the nodes, quorum settings and timeouts in the configuration file. The file reaches some nodes at once and
/// others later. Some daemons reload it, and others read it at their next start.
/// </summary>
internal sealed class FileWorkload(SimulationRun run) : Workload(run)
{
    public override void Prepare()
    {
        Faults.Favour("partition", "isolate", "crash", "quick-restart", "crash-all", "leave", "disk-failure");

        // The guarantees assume that a node without state has a complete node list.
        Faults.StateLossConditions.Add(host => host?.ConfigurationFile.Voters is not [var only] || only.Node != host.Id);
    }

    public override void BeginFaults()
    {
        Schedule.Every("edit-file", 2, 30, share: 1, EditFile);
        Schedule.Every("reload-all", 5, 30, share: 0.5, static step =>
        {
            var console = step.Console();
            console.DeliverToNode(console.DaemonGeneration, node => node.AskToRead(console.LocalTime, step.Random.NextUInt64(), console));
        });
    }

    public override void EndFaults()
    {
        foreach (var host in Hosts) host.ReloadConfiguration(World.GetInitialConfiguration(host.Id));
    }

    private void EditFile(Step step)
    {
        var (file, spread) = (ChooseFile(step), Schedule.Limit(step.Time("spread", 0.5, 8, plain: 0, share: 0.4)));
        foreach (var host in Hosts)
        {
            Action<QuorumOptions> install =
                spread == 0 || step.Random.Chance(0.5) ? host.ReloadConfiguration : host.ReplaceConfigurationFile;
            if (spread == 0 || step.Random.Chance(0.75))
                Schedule.After(spread == 0 ? 0 : step.Random.Between(0, spread), () => { if (MayInstall(host, file)) install(file); });
        }
    }

    /// <summary>Returns false if the file would let a node without a quorum record found a second cluster.</summary>
    private static bool MayInstall(SimulatedHost host, QuorumOptions file) =>
        !host.HasNoQuorumRecord && !(host.HasNeverJoined && file.Voters is [var only] && only.Node == host.Id);

    /// <summary>The file always has the first node, because otherwise unrelated nodes could form a cluster with the same name.</summary>
    private QuorumOptions ChooseFile(Step step)
    {
        var first = World.GetInitialConfiguration(Run.Nodes[0]);
        var removed = step.Flag("removes", 0.6)
            ? step.Hosts("nodes").Where(static host => host.NodeIndex > 0).Select(static host => host.Id)
            : [];
        var file = first with
        {
            Voters = [.. first.Voters.ExceptBy(removed, static voter => voter.Node)],
            TieBreakerNodes = [.. first.TieBreakerNodes.Except(removed)],
            WaitForAll = step.Flag("wait-for-all", 0.2),
        };

        // The configuration check requires this.
        if (file.Mode == QuorumMode.TwoNode && file.Voters.Count != 2) file = file with { Mode = QuorumMode.Majority };
        if (file.Voters.Count % 2 == 1) file = file with { Witness = WitnessAlgorithm.None, WitnessVotes = 0, WitnessName = "" };
        var timing = step.Number("timing", plain: 0, random => random.Chance(0.7) ? 0 : random.Chance(0.5) ? 0.25 : 1);
        return timing == 0
            ? file
            : file with
            {
                LeaseDuration = TimeSpan.FromMilliseconds(2200 * timing),
                LinkDownTimeout = TimeSpan.FromMilliseconds(600 * timing),
            };
    }
}
