using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// A few faults and operator actions, none of which is repaired. The survivors must serve unless a named wait applies (I113). Then an
/// operator follows the advice.
/// </summary>
internal class ServingWorkload(SimulationRun run) : Workload(run)
{
    /// <summary>
    /// The values of the setting <c>proof</c>: a switched outlet, a device that fails with its host and a watchdog, and so on.
    /// </summary>
    public static readonly string[] Proofs = ["device", "none", "bmc", "watchdog"];

    /// <summary>Covers the two minutes before a node fences one that it has not met, and the fencing itself.</summary>
    private const long Bound = 200 * Second;

    /// <summary>Longer than the grace, the witness's lease and a watchdog's timeout, so that a doomed owner does not count.</summary>
    private const long SteadyTime = 20 * Second;

    /// <summary>
    /// The share of the runs in which an operator states that the absent nodes have stayed down, whether or not they have.
    /// </summary>
    private const double StatementShare = 0.3;

    private readonly bool _hasCopies = run.Settings.Flag("copies", 0.35);

    protected ObservedHosts Observed => field ??= new ObservedHosts(Run, _hasCopies ? CreateDatabase() : null);

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options)
    {
        var (nodes, isPair, first) = (options.NodeCount, Run.Quorum.Mode == QuorumMode.TwoNode, new NodeId(1));
        var (proof, stopTime) = (Settings.Pick("proof", Proofs), Settings.Flag("slow-stops", 0.5) ? 5 * Second : Second / 2);
        return options with
        {
            LinkCount = 1,
            Grace = TimeSpan.FromSeconds(8),
            RecallsConfirmations = true,
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 10, MaxStartTime = Second / 2, MaxStopTime = stopTime },
            Resources = _hasCopies ? ReplicatedDatabase.CreateResources(nodes, isExclusive: isPair, new ReplicationSpec()) :
            [
                new(ReplicatedDatabase.Name, "systemd", "{}") { Exclusive = true, FencesOnStopFailure = true, Prefer = [first] },
                new("address", "ip", "{}") { With = ReplicatedDatabase.Name },
                new(ServingOracle.OrdinaryResource, "process", "{}") { Prefer = [first] },
            ],
            Fencing = proof == "none" ? null : new VirtualFencingOptions
            {
                PowerSupplyCounts = [.. Enumerable.Repeat(proof == "watchdog" ? 0 : 1, nodes)],
                WatchdogTimeouts = [.. Enumerable.Repeat(proof == "device" ? 0 : 10 * Second, nodes)],
                StatusAfterPowerLoss = proof == "bmc" ? PowerStatus.Unknown : PowerStatus.Off,
                PowerOffTimeout = TimeSpan.FromSeconds(2),
                TwoNodeFencingDelay = TimeSpan.FromSeconds(4),
                MaxSwitchTime = Second / 2,
                FalseSuccessRate = 0,
                MaxBootTime = 5 * Second,
                HungStopRate = 0,
            },
        };
    }

    public override void Prepare() => Observed.Begin();

    public override void AwaitStart()
    {
        Observed.Wait(30 * Second, () => Hosts.All(host => Run.IsSettled(host) && (!_hasCopies || host.Copy?.StartNumber > 0)));
        Observed.Wait(Second);
        if (_hasCopies) Hosts[0].SubmitOperatorCommand(new Operation.Promote(ReplicatedDatabase.Name, Hosts[0].Id, MayLoseWrites: false));
        Observed.Wait(10 * Second);
        if (Observed.ListDown() is [_, ..] down) throw new InvariantViolationException("I113", $"{down[0]} has never started");
    }

    public override void PlayEpisodes()
    {
        var steps = new LastingSteps(Run, Observed);
        Schedule.Episodes("step", 1 + Settings.Stream("step count").Next(6), steps.Play);
        var verdict = Judge();
        Run.Outcome = verdict.ToString();
        if (verdict == Verdict.Serves) return;
        if (Observed.Database is { } database)
        {
            var statement = new StayedDownCheck(Run, Observed, steps, database);
            Schedule.Episodes("stayed-down", Settings.Stream("statement").Chance(StatementShare) ? 1 : 0, _ => statement.Play());
        }

        Schedule.Episodes(
            "advice", 1, _ => Run.Outcome += string.Concat(new AdvisedOperator(Run, Observed).Play().Select(kind => $" {kind}")));
    }

    private ReplicatedDatabase CreateDatabase() => new(World, Hosts.Count, Settings.Stream("database").NextUInt64());

    private Verdict Judge()
    {
        var (oracle, began) = (new ServingOracle(Run, Observed), World.Now);
        Observed.Wait(Bound, () => World.Now - began >= SteadyTime && (World.Now - Observed.LastOutageAt >= SteadyTime || IsHopeless()));
        if (Observed.ListDown().Find(name => Hosts.Any(host => IsReportedAsServing(host, name))) is { } misreported)
            throw new InvariantViolationException("I61", $"{misreported} is down, but its status is that it runs");
        var verdicts = Observed.ListDown().ConvertAll(name => (Name: name, Verdict: oracle.Judge(name)));
        if (verdicts.Find(static each => each.Verdict == Verdict.Serves).Name is not { } down)
            return verdicts.Select(static each => each.Verdict).DefaultIfEmpty().Max();
        var reports = Hosts.Where(static host => host.IsRunning).Select(host => $"node {host.Id}: {Describe(host, down)}");
        throw new InvariantViolationException("I113", $"{down} is down although the survivors could serve; {string.Join("; ", reports)}");

        // No timer ends these, so the rest of the bound would only cost processor time.
        bool IsHopeless() => World.Now - began >= 2 * SteadyTime && Observed.ListDown() is [_, ..] names
            && names.TrueForAll(name => oracle.Judge(name) is Verdict.NoMajority or Verdict.AllInStandby or Verdict.StartsAlone);
    }

    private static bool IsReportedAsServing(SimulatedHost host, string name) =>
        host.Node?.Resources is { IsPrimary: true } state && state.Resources.Any(
            each => each.Spec.Name == name && each is { State: ResourceState.Running, Code: not ReasonCodes.WritesBlocked });

    private static string? Describe(SimulatedHost host, string name) => host.Node is { Quorum: { IsQuorate: false } quorum }
        ? quorum.Reason.ToString()
        : host.Node?.Resources.Resources.FirstOrDefault(each => each.Spec.Name == name)?.Reason.ToString();
}
