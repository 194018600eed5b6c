using Membership.Distribution;
using Membership.Failover;
using Membership.Quorum;
using Membership.Simulation.Faults;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Operators apply configurations while faults strike during staging, the commit and the installation (I71 to I73).</summary>
internal sealed class ApplyWorkload(SimulationRun run) : Workload(run)
{
    private const int OperatorDelaySeconds = 20;

    private static readonly ResourceSpec[] Resources = [new("address", "ip", "{}"), new("a", "process", "{}"), new("b", "process", "{}")];

    private ManagedCluster Cluster => field ??= new ManagedCluster(World);

    private QuorumOptions Initial => World.GetInitialConfiguration(Run.Quorum.Self);

    /// <summary>A witness and two-node mode restrict the voters, so only the life cycle changes them there.</summary>
    private bool ChangesVoters => Run.Witness is null && Run.Quorum.Mode != QuorumMode.TwoNode && Settings.Flag("applies.voters", 0.6);

    // The milliseconds of the window carry the version of a file.
    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) => options with
    {
        Resources = Resources[..2],
        KeeperTiming = QuickKeepers,
        Quorum = Run.Quorum with { LastManStandingWindow = TimeSpan.FromSeconds(1) },
    };

    public override void Prepare()
    {
        Cluster.Checker.MayAdoptOlderVoters = Run.Quorum.Mode == QuorumMode.TwoNode;

        // An unmanaged node that had quorum alone would activate its own file, which is intended.
        if (Run.Quorum == Run.Quorum with { Mode = QuorumMode.Majority, AllowDownscale = false, TieBreaker = TieBreakerKind.None }
            && Run.Witness is null && !ChangesVoters && Settings.Flag("applies.one-unmanaged", 0.2))
            Cluster.Installers[^1].IsManaged = false;
        Faults.Favour(
            "partition", "partition", "crash", "power-loss", "crash-all", "leave", "pause", "disk-failure", "lose-state", "witness-cut");
        Faults.Add(new FaultKind("installer-hangs", fault => Installer(fault.Victim).HangsUntil =
            Math.Max(Installer(fault.Victim).HangsUntil, World.Now + fault.Duration)));

        // No guarantee covers a node without state whose file omits a node, or the loss of the only record of a change.
        Faults.StateLossConditions.Add(host =>
            host is { QuorumRecordOnDisk: { } record } && host.ConfigurationFile.Voters.Count == Hosts.Count
            && Hosts.Any(other => other != host && other.QuorumRecordOnDisk?.Voting.Number >= record.NewestVotingNumber));
    }

    public override void BeginFaults()
    {
        Schedule.Every("apply", 2, 8, share: 1, step =>
        {
            if (step.Flag("refused", 0.05)) Installer(step.Host()).RefusesUntil = World.Now + Schedule.Limit(Second);
            ApplyEdit(step.Console(), step.Random);
            if (step.Time("rival-after", 0.0001, 0.2, plain: 0, share: 0.3) is > 0 and var delay && step.Host("rival") is var rival)
                Schedule.After(delay, () => ApplyEdit(rival, step.Random));
        });
        Schedule.Every("offer-key", 10, 40, share: 0.3, step => Cluster.Keys.Offer(step.Console()));
        Schedule.Every("try-apply", 5, 20, share: 0.8, step =>
            Cluster.Apply(step.Console(), null, Resources[..1], kind: step.Pick("kind", [ApplyKind.DryRun, ApplyKind.Objectionable])));
    }

    public override void EndFaults()
    {
        foreach (var installer in Cluster.Installers) installer.IsManaged = true;
        Converge();
        Cluster.Apply(Hosts[0], Initial, Resources);
        Converge();
        if (Cluster.Checker.Results[^1] is { Outcome: not ApplyOutcome.Committed } last)
            throw new InvariantViolationException("I73", $"an apply without faults ended as {last.Outcome}: {last.Reason}");
    }

    public override void Recover() =>
        Schedule.Episodes("life-cycle", 2, step => new LifeCycleSteps(Run, Cluster, Initial, step.Random, Converge).Take());

    private VirtualInstaller Installer(SimulatedHost host) => Cluster.Installers[host.NodeIndex];

    private void ApplyEdit(SimulatedHost console, SeededRandom random)
    {
        var options = random.Chance(0.8)
            ? Initial
            : Initial with { LeaseDuration = TimeSpan.FromMilliseconds(1100), LinkDownTimeout = TimeSpan.FromMilliseconds(300) };
        var others = options.Voters.Skip(1).SkipLast(random.Chance(0.3) ? 1 : 0)
            .Select(voter => random.Chance(0.7) ? voter : voter with { Votes = (ulong)random.Next(4) });
        if (ChangesVoters) options = options with { Voters = [options.Voters[0], .. others] };
        Cluster.Apply(
            console, random.Chance(0.5) ? options : null, random.Chance(0.6) ? Resources[..(1 + random.Next(3))] : null,
            random.Chance(0.8) ? 100 : (16 * 1024 * (1 + random.Next(3))) + random.Next(2));
    }

    /// <summary>Runs until no work has been left and no view has formed for longer than failure detection takes.</summary>
    private void Converge()
    {
        var calmNeeded = 3 * Math.Max(1, Run.Options.TokenTimeout.TotalSeconds);
        for (var (seconds, calmSeconds) = (0, 0); calmSeconds < calmNeeded && seconds < RecoveryTimeout / Second;)
        {
            var views = World.History.RegularViewCount;
            foreach (var host in Hosts) host.Start(hasDisk: true);
            Run.Advance(Second);
            if (++seconds % OperatorDelaySeconds == 0) RepairUnknownMembers();
            calmSeconds = views == World.History.RegularViewCount && Cluster.FindUnfinishedWork() is null ? calmSeconds + 1 : 0;
        }

        Cluster.CheckAtRest();
    }

    /// <summary>
    /// A node cannot join a ring with a member that it does not know. The operator copies the file to a node that missed an addition, and
    /// stops a node that was removed.
    /// </summary>
    private void RepairUnknownMembers()
    {
        var optional = Hosts[^1];   // the only node that applies remove and add
        if (Cluster.Checker.Newest is not { } newest || optional.LastRegularView is not { Members.Count: > 1 }) return;
        var file = Cluster.GetFile(newest.Digest);
        foreach (var host in Hosts.Where(host => host.Node?.RequiredNodes.Contains(optional.Id) == false))
        {
            if (file.Options.Voters.Count == Hosts.Count) Installer(host).CopyByHand(file);
            else optional.Crash();
            Run.Advance(5 * Second);
        }
    }
}
