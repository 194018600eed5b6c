using Membership.Distribution;
using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// The later life of a managed cluster: key rotations under faults (I85), and the removal and replacement of nodes and of the witness. No
/// change that the preview accepts may cost quorum (I86).
/// </summary>
/// <param name="initial">The configuration with all nodes, which is active before and after each step.</param>
/// <param name="converge">Starts all hosts, and runs the cluster until it is at rest.</param>
internal sealed class LifeCycleSteps(SimulationRun run, ManagedCluster cluster, QuorumOptions initial, SeededRandom random, Action converge)
{
    private const long Second = SimulationRun.Second;

    /// <summary>Longer than the witness's lease, so that a grant that is no longer renewed ends.</summary>
    private const int ObservedSeconds = 8;

    /// <summary>A witness votes for one ring, so a partition that needs its votes waits for an answer after each new view.</summary>
    private const int WitnessAnswerSamples = 8;

    private IEnumerable<SimulatedHost> RunningHosts => run.Hosts.Where(static host => host.IsRunning);

    private QuorumOptions WithoutWitness => initial with { Witness = WitnessAlgorithm.None, WitnessVotes = 0 };

    public void Take()
    {
        run.Faults.AllowHoldDown();
        run.Advance(run.Witness is null ? 0 : ObservedSeconds * Second);
        switch (random.Next(run.Witness is null ? 2 : 4))
        {
            case 0: RotateKeyUnderFaults(); break;
            case 3: RemoveAndAddWitness(); break;
            default: LoseAndReplaceNode(); break;
        }
    }

    private void RotateKeyUnderFaults()
    {
        for (var left = 1 + random.Next(3); left > 0; left--)
        {
            var (victim, fault) = (PickHost(), random.Next(6));
            cluster.Keys.Begin(PickHost());
            if (random.Chance(0.3)) run.World.ScheduleAt(run.World.Now + PickDuration(0.001, 1), () => cluster.Keys.Begin(PickHost()));
            run.Advance(PickDuration(0.005, 1.5));
            run.World.WriteTraceLine(victim, $"has fault {fault}");
            if (fault == 0) victim.Crash();
            if (fault == 1) victim.LosePower();
            if (fault == 2) cluster.Installers[victim.NodeIndex].HangsUntil = run.World.Now + PickDuration(1, 12);
            if (fault == 3) victim.PauseDaemon(PickDuration(0.1, 3));
            run.Advance(Math.Max(victim.BusyUntil - run.World.Now, PickDuration(0.1, 3)));
            victim.Start(hasDisk: true);
            if (random.Chance(0.7)) converge();
        }

        run.Advance(Math.Max(0, cluster.Installers.Max(static each => each.HangsUntil) - run.World.Now));
        converge();
        for (var left = ObservedSeconds; left > 0 && cluster.Keys.IsInProgress; left--) run.Advance(Second);
        RotateKey();
    }

    private void RotateKey()
    {
        var views = run.World.History.RegularViewCount;
        cluster.Keys.Begin(RunningHosts.First());
        run.Advance(3 * Second);
        if (cluster.Keys.LastResult?.Outcome != ApplyOutcome.Committed || run.World.History.RegularViewCount != views
            || RunningHosts.Any(static host => host.Keys.Count(static key => !key.IsRetired) != 1))
            throw new InvariantViolationException(
                "I85", $"a rotation without faults failed or disturbed the ring: {cluster.Keys.LastResult}");
    }

    private void RemoveAndAddWitness()
    {
        if (TryApply("removes the witness", WithoutWitness) && random.Chance(0.5)) RotateKey();
        TryApply("adds the witness", initial);
        converge();
    }

    /// <summary>The operator replaces the node in place, or removes it, rotates the key and adds it again without votes at first.</summary>
    private void LoseAndReplaceNode()
    {
        var lost = run.Hosts[^1];
        run.World.WriteTraceLine(lost, "is lost");
        lost.LosePower();
        run.Advance((run.Witness is null ? 4 : 16) * Second);
        if (random.Chance(0.3)) TryApply("removes the witness", WithoutWitness);
        var remaining = initial.Voters.SkipLast(1).ToList();
        var basis = remaining.Count == 1 || random.Chance(0.3) ? WithoutWitness : initial;
        if (basis.Witness == WitnessAlgorithm.LastManStanding) basis = basis with { WitnessVotes = (ulong)remaining.Count - 1 };

        // Like a new address, this forms a new ring with the same voters.
        var retimed = initial with { LeaseDuration = TimeSpan.FromMilliseconds(1100), LinkDownTimeout = TimeSpan.FromMilliseconds(300) };
        if (random.Chance(0.5)) TryApply("changes the timing", retimed);
        if (initial.Mode != QuorumMode.TwoNode && random.Chance(0.6)
            && TryApply("removes the lost node", basis with { Voters = remaining }))
        {
            cluster.Keys.Removed.Add(lost);
            if (random.Chance(0.5)) RotateKey();
            if (!TryApply("adds the node without votes", basis with { Voters = [.. remaining, initial.Voters[^1] with { Votes = 0 }] }))
                throw new InvariantViolationException("I86", "a node without votes cannot be added");
        }

        run.World.WriteTraceLine(lost, "joins with an empty disk");
        lost.KeyFile = run.Hosts[0].KeyFile;
        cluster.Installers[lost.NodeIndex].Join(cluster.GetFile(cluster.Checker.Newest!.Digest));   // not null: the run has applied one
        lost.Start(hasDisk: false);
        cluster.Keys.Removed.Clear();
        converge();
        if (!TryApply("restores all votes", initial)) throw new InvariantViolationException("I86", "the votes cannot be restored");
        converge();
    }

    /// <summary>Applies the options unless the daemon's preview or the cluster refuses them, and checks that quorum lasts.</summary>
    private bool TryApply(string description, QuorumOptions options)
    {
        var host = run.Hosts[0];
        if (host.Node is not { Quorum.IsQuorate: true } node
            || !QuorumRule.Decide(node.LastQuorumDecisionInput.WithVoterSet(new VoterSet(options, ""))).IsQuorate)
            return false;
        run.World.WriteTraceLine(host, description);
        cluster.Apply(host, options, null);
        for (var (left, samplesWithout) = (20 * ObservedSeconds, 0); left > 0; left--)
        {
            run.Advance(Second / 20);
            if (RunningHosts.FirstOrDefault(static each => each.Node?.Quorum is { IsQuorate: false, IsSynchronizing: false }) is { } failed
                && ++samplesWithout > (options.Witness == WitnessAlgorithm.None ? 0 : WitnessAnswerSamples))
                throw new InvariantViolationException(
                    "I86", $"node {failed.Id} has lost quorum after the operator {description}: {failed.Node?.Quorum.Reason}");
        }

        return cluster.Checker.Results[^1].Outcome == ApplyOutcome.Committed;
    }

    private SimulatedHost PickHost() => run.Hosts[random.Next(run.Hosts.Count)];

    private long PickDuration(double secondsMin, double secondsMax) => (long)(random.NextLogUniform(secondsMin, secondsMax) * Second);
}
