using System.Text;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Failover;
using Membership.Links;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Simulation.Workloads;
using Membership.Supervision;
using Membership.Virtual;

namespace Membership.Simulation.Outages;

/// <summary>Services and nodes fail, often before the last fault is over. Each node's history must tell what really happened.</summary>
internal sealed class OutageWorkload(SimulationRun run) : Workload(run)
{
    private const long SampleInterval = Second / 40;

    private static readonly string[] Services = ["web", "address", "database"];

    private static readonly string[] Kinds =
    [
        "kill", "hang", "hang", "crash-loop", "move", "restart", "stop", "standby", "power-loss", "power-loss", "daemon-crash",
        "daemon-restart", "clean-stop", "cut", "pause", "blackout",
    ];

    private readonly List<OutageOracle> _oracles = [.. Services.Select(static name => new OutageOracle(name))];
    private readonly List<SimulatedHistory> _histories = [];
    private readonly HashSet<SimulatedHost> _cut = [];
    private readonly Dictionary<SimulatedHost, long> _restartEnds = [];
    private long _lastRepairAt;

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) => options with
    {
        LinkCount = 1,
        Grace = ChooseGrace(),
        KeeperTiming = new KeeperDelays
        {
            MaxResponseTime = Second / 10,
            MaxStartTime = Settings.Time("start-time", 0.05, 4, plain: 0.1),
            MaxStopTime = Settings.Time("stop-time", 0.05, 4, plain: 0.1),
        },
        Resources =
        [
            new("address", "ip", "{}") { Prefer = [new NodeId(1)] },
            new("web", "process", "{}") { With = "address" },
            new("database", "systemd", "{}") { Exclusive = true, Prefer = [Settings.Pick("database.prefer", Run.Nodes)] },
        ],
    };

    public override void Prepare()
    {
        var nodes = string.Concat(Run.Nodes.Select(static id => $"  - {{ name: n{id}, id: {id}, links: [\"10.0.0.{id}:5405\"] }}\n"));
        var text = Encoding.UTF8.GetBytes($"cluster: lab\nkey_file: k\ntiming: lan\nnodes:\n{nodes}");
        var file = ConfigurationReader.Read("/m.yaml", text, "n1");
        var configuration = new CurrentConfiguration(file.Configuration ?? throw new InvalidDataException(string.Join('\n', file.Errors)));
        _histories.AddRange(Hosts.Select(host => new SimulatedHistory(World, host, configuration)));
        World.ResourcesChanged += (_, _) => Observe();   // a run may be shorter than the interval of the samples
        Sample();
    }

    public override void AwaitStart() =>
        Run.Await(60 * Second, () => Hosts.All(Run.IsSettled) && Services.All(name => FindTruth(name) == Truth.Serves));

    public override void PlayEpisodes()
    {
        Schedule.Episodes("step", 1 + Settings.Stream("step count").Next(4), Play);
        Run.Advance(Math.Max(0, _lastRepairAt - World.Now));
        Run.Await(60 * Second, () => Services.All(name => FindTruth(name) == Truth.Serves));
        Run.Advance(7 * Second);
        var count = _histories.Sum(history => _oracles.Sum(oracle => oracle.Check(history)));
        Run.Outcome = count == 0 ? "no outage recorded" : count < 10 ? "1 to 9 outages recorded" : "10 or more outages recorded";
    }

    private void Play(Step step)
    {
        Run.Advance(step.Time("after", 0.1, 20, plain: 20, share: 0.7));
        var (kind, name, duration) = (step.Pick("do", Kinds), step.Pick("service", Services), step.Time("for", 0.2, 15, plain: 10));
        var host = (step.Flag("anywhere", 0.3) ? null : Hosts.FirstOrDefault(each => each.Keeper.Answers(name))) ?? step.Host();
        if (host.Node is not { Resources.IsPrimary: true } || host.IsLeaving || _cut.Contains(host) || host.BusyUntil > World.Now) return;
        World.TraceSink?.Invoke($"---- {kind} begins for {name} on node {host.Id}");
        if (!TryFailService(kind, name, host, duration) && !TryCommand(kind, name, host, duration)) FailNode(kind, host, duration);
    }

    /// <summary>The next step waits for the detection, because a fault that ends first leaves no trace.</summary>
    private bool TryFailService(string kind, string name, SimulatedHost host, long duration)
    {
        switch (kind)
        {
            case "kill":
                host.KillResource(name);
                Run.Advance(Second);
                break;
            case "hang":
                host.Keeper.FailChecks(name, Health.Unhealthy, duration + Second, toleratedFor: duration);
                Run.Advance(duration + Second);
                break;
            case "crash-loop":
                foreach (var each in Hosts) each.Keeper.InjectDefect(name, new ProgramDefect(duration / 8, duration % 2 == 0, false));
                Repair(2 * duration, () => Hosts.ToList().ForEach(static each => each.Keeper.RepairPrograms()));
                break;
            default: return false;
        }

        return true;
    }

    private bool TryCommand(string kind, string name, SimulatedHost host, long duration)
    {
        switch (kind)
        {
            case "move":
                Command(host, ResourceAction.Move, name == "web" ? "address" : name, Hosts[(host.NodeIndex + 1) % Hosts.Count].Id);
                break;
            case "restart": Command(host, ResourceAction.Restart, name); break;
            case "stop":
                Command(host, ResourceAction.Stop, name);
                Repair(duration, () => Command(host, ResourceAction.Start, name));
                break;
            case "standby":
                host.SubmitOperatorCommand(new Operation.Standby(host.Id, true));
                Repair(duration, () => host.SubmitOperatorCommand(new Operation.Standby(host.Id, false)));
                break;
            default: return false;
        }

        return true;
    }

    private void FailNode(string kind, SimulatedHost host, long duration)
    {
        switch (kind)
        {
            case "cut":
                SetCut(host, isCut: true);
                Repair(duration, () => SetCut(host, isCut: false));
                return;
            case "pause":
                host.PauseDaemon(duration);
                _lastRepairAt = Math.Max(_lastRepairAt, World.Now + duration);
                return;
            case "power-loss": host.LosePower(); break;
            case "blackout": Hosts.ToList().ForEach(static each => each.LosePower()); break;
            case "daemon-crash": host.Crash(); break;
            case "clean-stop": host.StopCleanly(); break;
            default:
                host.StopForRestart();
                _restartEnds[host] = long.MaxValue;
                break;
        }

        Run.Await(60 * Second, () => !host.IsLeaving);
        if (kind == "daemon-restart") _restartEnds[host] = World.Now + (duration /= 5) + Second;
        foreach (var each in kind == "blackout" ? Hosts : [host]) Repair(duration, () => each.Start(hasDisk: true));
    }

    private void Repair(long after, Action repair)
    {
        _lastRepairAt = Math.Max(_lastRepairAt, World.Now + after);
        World.ScheduleAt(World.Now + after, repair);
    }

    private void SetCut(SimulatedHost host, bool isCut)
    {
        if (isCut) _cut.Add(host);
        else _cut.Remove(host);
        LastingSteps.ChangeCut(Run, host, isCut);
        Run.Witness?.SetReachable(host.NodeIndex, !isCut);
    }

    private void Sample()
    {
        Observe();
        foreach (var history in _histories) history.Flush();
        World.ScheduleAt(World.Now + SampleInterval, Sample);
    }

    private void Observe() => _oracles.ForEach(oracle => oracle.Observe(World.Now, FindTruth(oracle.Service)));

    private Truth FindTruth(string name)
    {
        if (_restartEnds.Values.Any(end => end > World.Now)) return Truth.Unobservable;
        var answering = Hosts.Where(host => host.Keeper.Answers(name)).ToList();
        return answering.Count == 0 ? Truth.Down
            : answering.Exists(host => host.IsRunning && !_cut.Contains(host) && host.HoldsResource(name)) ? Truth.Serves
            : Truth.Unobservable;
    }
}
