using Membership.Failover;
using Membership.KeeperContract;
using Membership.Quorum;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Simulation.Workloads;
using Membership.Virtual;

namespace Membership.Simulation.Restarts;

/// <summary>
/// Lasting faults on the cluster of <see cref="ServingWorkload"/>, which comes to rest after each. The settings <c>restart-*</c> insert a
/// restart of one daemon around one of them.
/// </summary>
internal sealed class RestartWorkload(SimulationRun run) : ServingWorkload(run)
{
    /// <summary>How long before its step a restart may begin.</summary>
    public const long Lead = 3 * Second;

    /// <summary>The steps during which their own node may restart. The others end or start its daemon themselves.</summary>
    public static readonly string[] NetworkSteps = ["cut", "split", "join", "witness-off", "witness-restart"];

    /// <summary>The time in which the nodes notice a fault, and the witness decides.</summary>
    private const long DetectionTime = 3 * Second / 2;

    /// <summary>The time from the start of a daemon until it has joined, and a witness's grant to its predecessor has ended.</summary>
    private const long JoinTime = 3 * Second;

    private const long RestTime = 12 * Second;
    private const long RestTimeout = 200 * Second;

    private static readonly string[] HostSteps = ["stop", "shutdown", "power-loss", "hang", "hang", "kill", "boot", "standby"];

    private readonly Dictionary<SimulatedHost, bool> _cutFromWitness = [];   // for each host that is cut off from the others
    private readonly int _victim = run.Settings.Stream("victim").Next(int.MaxValue);
    private InsertedRestart? _restart;
    private Excuse _excuse;
    private bool _isWitnessUp = true;
    private int _stepNumber;

    public override void PlayEpisodes()
    {
        Run.Witness?.CanKeepGrants = !Settings.Flag("old-witness", 0.2);
        Schedule.Episodes("step", 1 + Settings.Stream("step count").Next(3), Play);
        var services = Run.Options.Resources.Select(static spec => spec.Name).ToList();
        Run.Ending = new Ending(
            string.Join(' ', Hosts.Where(static host => host.TimesFenced + host.WatchdogResetCount > 0).Select(static host => host.Id)),
            string.Join(' ', services.Where(name => Hosts.Any(host => host.ServesResource(name)))),
            services.ToDictionary(static name => name, name => Hosts.Sum(host => host.CountStarts(name))),
            _restart?.BeganAt is not null, _excuse);
        Run.Outcome = Run.Ending.ToString();
    }

    private void Play(Step step)
    {
        var hasRestart = ++_stepNumber == GetSetting("restart-step");
        if (hasRestart)
        {
            _restart = new InsertedRestart(World, Hosts[(int)GetSetting("restart-node") - 1], (long)(GetSetting("restart-for") * Second));
            _restart.ScheduleAfter((long)(GetSetting("restart-at") * Second));
        }

        Run.Advance(Lead);
        var kind = step.Pick<string>("do", [.. HostSteps, .. NetworkSteps[..(Run.Witness is null ? 3 : 5)]]);
        step.Text("node", null, random => $"{1 + (random.Chance(0.7) ? _victim % Hosts.Count : random.Next(Hosts.Count))}");
        World.TraceSink?.Invoke($"---- {kind} begins");
        var began = World.Now;
        Apply(kind, step.Host());
        var ended = World.Now;
        AwaitRest();
        if (hasRestart && _restart is { BeganAt: { } at } restart)
            _excuse = FindExcuse(restart, kind, overlaps: began <= restart.EndedAt + JoinTime && ended + DetectionTime >= at);
    }

    private Excuse FindExcuse(InsertedRestart restart, string kind, bool overlaps)
    {
        var mayActAlone = Run.Witness is not null || Run.Quorum.Mode == QuorumMode.TwoNode;
        if (overlaps && mayActAlone && kind is not ("join" or "boot" or "standby"))
            return kind is "cut" or "split" ? Excuse.Tie : Excuse.SecondFailure;
        if (Run.Quorum.Witness == WitnessAlgorithm.LastManStanding && restart.MemberCount == Hosts.Count - 1) return Excuse.LastManWitness;
        if (overlaps && kind is "join" or "boot" && restart.MemberCount < Hosts.Count) return Excuse.ReturningNode;
        return Hosts.Any(static host => host.SupportedProtocolVersion < ProtocolVersions.Newest) ? Excuse.EarlierProtocol : Excuse.None;
    }

    private double GetSetting(string name) => Settings.Number(name, plain: 0, static _ => 0);

    private void Apply(string kind, SimulatedHost host)
    {
        switch (kind)
        {
            case "stop" or "shutdown" when host.HasMainsPower:
                host.StopCleanly();
                Run.Await(RestTimeout, () => !host.IsLeaving);
                if (kind == "shutdown") LastingSteps.PowerOff(host, PowerStatus.Off);
                break;
            case "power-loss": LastingSteps.PowerOff(host, null); break;
            case "hang": LastingSteps.PowerOff(host, PowerStatus.On); break;
            case "kill": host.Crash(); break;
            case "boot": LastingSteps.Boot(host); break;
            case "standby" when Run.Await(RestTime, () => CanTakeCommand(host)):
                host.SubmitOperatorCommand(new Operation.Standby(host.Id, IsOn: true));
                break;
            case "cut" or "split" or "join": SetCut(host, kind); break;
            case "witness-off": _isWitnessUp = false; break;
            case "witness-restart":
                _isWitnessUp = true;
                Run.Witness?.Restart();
                break;
            default: break;   // the step does not apply to this host now
        }

        foreach (var each in Hosts) Run.Witness?.SetReachable(each.NodeIndex, _isWitnessUp && !_cutFromWitness.GetValueOrDefault(each));
    }

    private bool CanTakeCommand(SimulatedHost host) =>
        host.Node is { Resources.IsPrimary: true } && _restart is not { IsPending: true, BeganAt: not null };

    /// <summary>A split leaves the host its connection to the witness, and a cut does not.</summary>
    private void SetCut(SimulatedHost host, string kind)
    {
        var change = (kind == "join" ? 0 : 1) - (_cutFromWitness.Remove(host) ? 1 : 0);
        if (kind != "join") _cutFromWitness[host] = kind == "cut";
        if (change != 0) LastingSteps.ChangeCut(Run, host, isCut: change > 0);
    }

    private void AwaitRest()
    {
        var (end, changedAt, state) = (World.Now + RestTimeout, World.Now, "");
        while (World.Now < end && World.Now - changedAt < RestTime)
        {
            Run.Advance(Second / 2);
            var next = string.Join(';', Hosts.Select(static host =>
                (host.DaemonGeneration, host.IsRunning, host.InstalledViewCount, host.Node?.Quorum.IsQuorate, host.ResourceStartCount)));
            if (next != state || _restart is { IsPending: true } || Hosts.Any(IsWaiting)) (changedAt, state) = (World.Now, next);
        }
    }

    /// <summary>Outside a primary view, a service runs only until a restart lease or the grace ends.</summary>
    private static bool IsWaiting(SimulatedHost host) => host.Node is { Resources: { IsPrimary: true } state } node
        ? node.IsAnyDaemonRestarting || state.FencingTurns.Count > 0 || state.Resources.Any(static each => each.Outlook is Outlook.Until)
        : host.ListProcesses().Any();
}
