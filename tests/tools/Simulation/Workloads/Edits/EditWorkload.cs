using System.Collections.Immutable;
using Membership.Failover;
using Membership.Links;
using Membership.Simulation.Maintenance;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Tests.Edits;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>
/// An operator gives commands and edits the file, often before the previous step is complete. No node may be fenced and nothing stopped
/// without a cause (I83), no thing may be used twice (I84), and the forecast of a single step must come true.
/// </summary>
internal sealed class EditWorkload(SimulationRun run) : Workload(run)
{
    private static readonly string[] Actions =
    [
        .. FileEditor.Edits, "hold", "hold", "hold", "release", "move", "move", "move", "restart", "stop", "stop-or-start-node", "standby",
        "standby", "standby",
    ];

    private static readonly string[] FaultKinds = ["power-loss", "crash", "keeper-death", "keeper-freeze", "pause-host", "isolate"];

    private readonly HashSet<NodeId> _standby = [];
    private OperatorIntent _intent = new([]);
    private SimulatedHost? _stoppedHost;
    private long _faultEndsAt;
    private long _fencedCount;
    private bool _isAtRest;

    private FileEditor Editor => field ??= new FileEditor(Settings, Run.Nodes);

    private StopChecker Checker => field ??= new StopChecker(World);

    private SimulatedHost Console =>
        Hosts.MaxBy(static host => (host is { IsRunning: true, IsLeaving: false }, host.Node?.Resources.IsPrimary))!;   // not empty

    private FailoverState Shown => Console.Node!.Resources;   // not null: read only at rest

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options) => options with
    {
        Resources = Service.Expand(Editor.Original, Run.Nodes),
        Grace = Settings.Flag("no-grace", 0.3) ? null : TimeSpan.FromSeconds(4),
        KeeperTiming = QuickKeepers with { MaxStopTime = 3 * Second },
        Fencing = MaintainedCluster.CreateFencingOptions(options.NodeCount) with { ForLocks = false },
        RecallsConfirmations = true,
    };

    public override void Prepare()
    {
        (World.Services, Faults.KillsProcesses) = (Checker, false);
        Checker.OnIntent(_intent = new OperatorIntent(Editor.Original));
        Faults.Favour(FaultKinds);
    }

    public override void AwaitStart() => AwaitRest("the start", mustAllRun: true);

    public override void PlayEpisodes()
    {
        var faultShare = Settings.Stream("faults during edits").Chance(0.5) ? 0.6 : 0;
        Schedule.Episodes("operate", 10, step =>
        {
            if (_isAtRest && _stoppedHost is null && step.Flag("has-fault", faultShare)) InjectFault(step);
            Operate(step);
        });
        AwaitRest("the last step");
        if (_stoppedHost is not null) Carry(StopOrStartNode(_stoppedHost));
        AwaitRest("all nodes were started");
    }

    public override void BeginFaults()
    {
        if (Schedule.FaultSeconds > 0) Checker.FaultyHost = Hosts[0];
    }

    /// <summary>Undoes everything that the operator has asked for.</summary>
    public override void Recover()
    {
        var faultyHost = Checker.FaultyHost;
        AwaitRest("the faults");
        Checker.FaultyHost = faultyHost;
        _standby.Clear();
        var file = _intent.File.RemoveAll(static service => service.Thing.StartsWith("twin", StringComparison.Ordinal));
        file = FileEditor.HasHiddenConflict(file) || file.IsEmpty ? Editor.Original : file;
        var names = Shown.Resources.Select(static resource => resource.Spec.ConfiguredName).Distinct().ToList();
        ResourceAction[] actions = [ResourceAction.Release, ResourceAction.Start, ResourceAction.Clear];
        Carry(new Change(_intent with { File = file, Held = [], Vacated = [] })
        {
            File = Service.Expand(file, Run.Nodes),
            Commands =
            [
                .. Run.Nodes.Select(static node => new Operation.Standby(node, false)),
                .. names.SelectMany(_ => actions, static (name, action) => new Operation.ResourceCommand(name, action, default)),
            ],
        });
        AwaitRest("all was undone", mustAllRun: true);

        // The other workloads may still inject faults.
        Checker.FaultyHost = Hosts[0];
    }

    private void Operate(Step step)
    {
        var pause = step.Time("next-after", 0.05, 2, plain: 0, share: 0.55);
        var forecast = _isAtRest && pause == 0 && !Checker.HasFault ? new ForecastCheck(World, Checker, Console, _intent) : null;
        var change = Choose(step);
        World.TraceSink?.Invoke($"---- begins {step.Executed}");
        Carry(change);
        if (change.File is not null || change.Commands.Count > 0) forecast?.Predict(_intent, change.Commands, change.File);
        _isAtRest = false;
        Run.Advance(pause);
        if (pause > 0) return;
        AwaitRest($"\"{step.Executed}\"");
        forecast?.Verify(_intent, Shown, step.Executed.ToString());
    }

    private void Carry(Change change)
    {
        Checker.OnIntent(_intent = change.Intent);
        foreach (var command in change.Commands) Console.SubmitOperatorCommand(command);
        foreach (var host in change.File is null ? [] : Hosts) host.ReloadResources(change.File ?? []);
    }

    private Change Choose(Step step)
    {
        var what = step.Pick("what", Actions);
        if (what == "stop-or-start-node" && !Checker.HasFault && _stoppedHost is not { IsRunning: true })
            return StopOrStartNode(step.Host());
        if (what is "standby" or "stop-or-start-node") return ToggleStandby(step.Host().Id);
        if (what == "release" && _intent.Held.Count > 0
            && step.Pick("service", [.. _intent.Held.Order(StringComparer.Ordinal)]) is var held)
            return Act(ResourceAction.Release, held, _intent with { Held = _intent.Held.Remove(held) });
        var service = PickService("service");
        switch (what)
        {
            case "hold" or "release": return Act(ResourceAction.Hold, service.Name, _intent with { Held = _intent.Held.Add(service.Name) });
            case "move" when _intent.FindHead(service) is { IsClone: false } head && step.Host().Id is var node:
                Checker.OnMoveRequested(head.Name, node);
                return Act(ResourceAction.Move, head.Name, _intent with { Moves = _intent.Moves.SetItem(head.Thing, node) }, node);
            case "move" or "restart":
                Checker.OnRestartRequested(service);
                return Act(ResourceAction.Restart, service.Name, _intent);
            case "stop" when _intent.Stopped.Contains(service.Thing): return Act(ResourceAction.Start, service.Name, _intent);
            case "stop": return Act(ResourceAction.Stop, service.Name, _intent with { Stopped = _intent.Stopped.Add(service.Thing) });
            default: return ChangeFile(Editor.Edit(_intent, what, service, () => PickService("other")));
        }

        Service PickService(string name) => step.Pick(name, _intent.File, static each => each.Name);
    }

    private Change ChangeFile(ImmutableList<Service> file)
    {
        // Whether a hold or a stop passes to a name that returns depends on how soon it does.
        var fresh = file.Select(static service => service.Name).Except(_intent.File.Select(static service => service.Name));
        var intent = _intent with { File = file, Held = _intent.Held.Except(fresh) };
        foreach (var service in file)
        {
            if (_intent.File.Find(each => each.Name == service.Name) is not { } before) continue;
            if (intent.Stopped.Contains(before.Thing)) intent = intent with { Stopped = intent.Stopped.Add(service.Thing) };
            if (intent.Moves.TryGetValue(before.Thing, out var target))
                intent = intent with { Moves = intent.Moves.SetItem(service.Thing, target) };
        }

        return new Change(intent) { File = Service.Expand(file, Run.Nodes) };
    }

    private Change ToggleStandby(NodeId node)
    {
        var isOn = _standby.Add(node) || !_standby.Remove(node);
        return new Change(WithVacatedNodes()) { Commands = [new Operation.Standby(node, isOn)] };
    }

    private Change StopOrStartNode(SimulatedHost host)
    {
        var stopped = _stoppedHost;
        _stoppedHost = stopped is null ? host : null;
        var change = new Change(WithVacatedNodes());

        // Until a started node has joined, the stop of another ends the quorum, so it asks all nodes to stop their resources (I97).
        if (stopped is null && host.Node?.Quorum is { IsQuorate: true } quorum && quorum.Members.Any(static member => !member.IsPresent))
            Checker.OnIntent(change.Intent with { Vacated = [.. Run.Nodes] });
        Checker.OnIntent(change.Intent);
        if (stopped is null) host.StopCleanly();
        else stopped.Start(hasDisk: true);
        return change;
    }

    private OperatorIntent WithVacatedNodes() =>
        _intent with { Vacated = [.. _standby, .. _stoppedHost is { } host ? [host.Id] : (NodeId[])[]] };

    private static Change Act(ResourceAction action, string name, OperatorIntent intent, NodeId node = default) =>
        new(intent) { Commands = [new Operation.ResourceCommand(name, action, node)] };

    /// <summary>Injects a fault that strikes during the next steps, and ends by itself.</summary>
    private void InjectFault(Step step)
    {
        var (kind, victim) = (step.Pick("fault", FaultKinds), step.Host("victim"));
        var (delay, duration) = (step.Time("in", 0.001, 2), step.Time("for", 0.5, 12));
        (Checker.FaultyHost, _faultEndsAt) = (victim, World.Now + delay + duration);
        Schedule.After(delay, () => Faults.Inject(kind, step, victim, duration));
    }

    private void AwaitRest(string after, bool mustAllRun = false)
    {
        Run.Advance(_faultEndsAt - World.Now);
        AwaitCalm("I83", () => FindUnrest(mustAllRun) is { } unrest ? $"after {after}, {unrest}" : null, polls: Checker.HasFault ? 12 : 3);
        var fenced = World.FencingStatistics.FencedHostCount + World.FencingStatistics.WatchdogResetCount;
        if (fenced > _fencedCount && !Checker.HasFault) throw new InvariantViolationException("I83", $"a node was fenced after {after}");
        (_fencedCount, _isAtRest) = (fenced, true);

        // A fault may have swallowed a command. The operator sees that, and no longer relies on a hold that is not shown.
        if (Checker.HasFault) AdoptShownState(Shown);
        Checker.OnRest();
    }

    private void AdoptShownState(FailoverState state)
    {
        _standby.Clear();
        _standby.UnionWith(state.Standby);
        var held = state.Resources.Where(static resource => resource.IsHeld).Select(static resource => resource.Spec.ConfiguredName);
        var moves = state.Resources.Where(static resource => resource.MovedTo is not null)
            .Select(resource => KeyValuePair.Create(Checker.Describe(resource.Spec).Thing, resource.MovedTo.GetValueOrDefault()));
        Checker.OnIntent(_intent = WithVacatedNodes() with { Held = [.. held], Moves = _intent.Moves.SetItems(moves) });
    }

    private string? FindUnrest(bool mustAllRun)
    {
        var digest = ResourceSpecCodec.Digest(Service.Expand(_intent.File, Run.Nodes));
        foreach (var host in Hosts)
        {
            if (host == _stoppedHost && !host.IsRunning) continue;
            if (host == _stoppedHost || host.Node?.Resources is not { IsPrimary: true, WithoutKeeper.Count: 0 } state
                || state.ConfigurationDigest != digest
                || host.LastRegularView?.Members.Count != Hosts.Count - (_stoppedHost is null ? 0 : 1))
                return $"node {host.Id} has not settled";
            var busy = state.Resources.FirstOrDefault(resource => mustAllRun
                ? resource.State != ResourceState.Running || resource.IsRemoved
                : resource is { NeedsOperator: false, State: ResourceState.Starting or ResourceState.Stopping or ResourceState.Blocked });
            if (busy is not null) return $"{busy.Spec.Name} stays {busy.State} without asking for an operator: {busy.Reason}";
        }

        return null;
    }

    private sealed record Change(OperatorIntent Intent)
    {
        public IReadOnlyList<Operation> Commands { get; init; } = [];

        public ResourceSpec[]? File { get; init; }
    }
}
