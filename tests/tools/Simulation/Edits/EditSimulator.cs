using System.Diagnostics;
using Membership.Failover;
using Membership.Links;
using Membership.Simulation.Maintenance;
using Membership.Tests.Edits;
using Membership.Virtual;

namespace Membership.Simulation.Edits;

/// <summary>
/// Simulates an operator who makes one, two or three commands and file edits at a time. No node may be fenced and nothing stopped without
/// a cause (I83), no thing may be used twice (I84), and the forecast of a single step must come true.
/// </summary>
internal sealed class EditSimulator
{
    private const long Second = 1_000_000_000;
    private const long RestTimeout = 150 * Second;
    private const int RoundCount = 5;

    private readonly SeededRandom _random;
    private readonly SimulatedCluster _world;
    private readonly StopChecker _checker;
    private readonly FileEditor _editor;
    private readonly NodeId[] _nodes = [new(1), new(2), new(3)];
    private readonly HashSet<NodeId> _standby = [];
    private readonly bool _hasFaults;
    private OperatorIntent _intent;
    private SimulatedHost? _stoppedHost;
    private long _faultEndsAt;
    private int _fencedCount;

    private EditSimulator(ulong seed, bool hasFaults, Action<string>? trace)
    {
        (_random, _hasFaults) = (new SeededRandom(seed), hasFaults);
        _editor = new FileEditor(_random, _nodes);
        _intent = new OperatorIntent(_editor.Original);
        var options = new SimulatedClusterOptions
        {
            NodeCount = _nodes.Length,
            Quorum = CopySimulator.Majority(_nodes.Length),
            Resources = Service.Expand(_intent.File, _nodes),
            Grace = _random.Chance(0.7) ? TimeSpan.FromSeconds(4) : null,
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 4, MaxStartTime = Second / 4, MaxStopTime = 3 * Second },
            Fencing = MaintainedCluster.CreateFencingOptions(_nodes.Length) with { ForLocks = false },
            RecallsConfirmations = true,
        };
        _world = new SimulatedCluster(options, seed, new KeyedHashCipherSuite()) { TraceSink = trace };
        _world.Network.Options = new NetworkOptions { Latency = 5_000_000 };
        _world.Services = _checker = new StopChecker(_world);
        _checker.OnIntent(_intent);
    }

    private SimulatedHost Console =>
        _world.Hosts.MaxBy(static host => (host is { IsRunning: true, IsLeaving: false }, host.Node?.Resources.IsPrimary))!;   // not empty

    public static SimulationRunResult Run(ulong seed, bool hasFaults, Action<string>? trace)
    {
        var began = Stopwatch.GetTimestamp();
        var simulator = new EditSimulator(seed, hasFaults, trace);
        return SimulationRunResult.Capture(seed, simulator._world, began, simulator.RunRounds);
    }

    private void RunRounds()
    {
        foreach (var host in _world.Hosts) host.Start(hasDisk: true);
        AwaitRest("the start", mustAllRun: true);
        for (var round = 0; round < RoundCount; round++)
        {
            if (_hasFaults && _random.Chance(0.6)) InjectFault();
            if (!_checker.HasFault && _random.Chance(0.5)) TakePredictedStep();
            else TakeOverlappingSteps();
        }

        UndoEverything();
        AwaitRest("all was undone", mustAllRun: true);
        ResourceStatusChecker.Check(_world);
    }

    private void TakeOverlappingSteps()
    {
        List<string> steps = [];
        for (var left = 2 + _random.Next(2); left > 0; left--)
        {
            steps.Add(TakeStep().Description);
            Advance((long)_random.NextLogUniform(0.05 * Second, 2 * Second));
        }

        AwaitRest(string.Join(", ", steps));
    }

    private void TakePredictedStep()
    {
        // Not null: the cluster is at rest.
        var (node, wasUncertain) = (Console.Node!, FileEditor.HasHiddenConflict(_intent.File));
        var (forecast, before, quorum) = (node.FailoverForecast, node.Resources, node.Quorum);
        var step = TakeStep();
        wasUncertain |= IsNameTakingOverFromAnotherNode();
        var members = quorum.Members.Where(static member => member.IsPresent).Select(static member => member.Node).ToList();
        var predicted = step.IsPredictable ? forecast?.After(members, quorum, step.Commands, step.File).State : null;
        AwaitRest(step.Description);
        if (predicted is null || wasUncertain || FileEditor.HasHiddenConflict(_intent.File) || IsDiskTakenUnderAnotherPath()) return;
        foreach (var each in predicted.Resources) _world.TraceSink?.Invoke($"forecast: {each.Spec.Name} is {each.State}: {each.Reason}");
        foreach (var each in Console.Node!.Resources.Resources)   // not null: the cluster is at rest
            _world.TraceSink?.Invoke($"outcome: {each.Spec.Name} is {each.State} on [{each.Owner}]: {each.Reason}");
        if (Summarize(predicted, before).Except(Summarize(Console.Node!.Resources, before)).FirstOrDefault() is { } wrong)
            throw new InvariantViolationException("I83", $"the forecast for \"{step.Description}\" was wrong to say: {wrong}");
    }

    /// <summary>
    /// Returns true if a running name now stands for a service that runs on another node under another name. It starts on either node,
    /// depending on which of the two stops first.
    /// </summary>
    private bool IsNameTakingOverFromAnotherNode()
    {
        var running = _world.Hosts.SelectMany(
            static host => host.ListProcesses(),
            (host, each) => (Host: host, Name: each.Spec.ConfiguredName, _checker.Describe(each.Spec).Thing)).ToList();
        return _intent.File.Exists(service => running.Exists(own => own.Name == service.Name && own.Thing != service.Thing
            && running.Exists(other => other.Thing == service.Thing && other.Host != own.Host)));
    }

    /// <summary>Returns true if a mount still has the disk of another, by a path that only the keepers can compare.</summary>
    private bool IsDiskTakenUnderAnotherPath() =>
        _world.Hosts.SelectMany(static host => host.ListProcesses()).Select(each => _checker.Describe(each.Spec)).Any(
            running => running.Disk is not null && _intent.File.Exists(
                service => service.Disk == running.Disk && service.Thing != running.Thing && service.Revision != running.Revision));

    /// <summary>An unmanaged copy is left out, because a forecast runs no probes.</summary>
    private static IEnumerable<string> Summarize(FailoverState state, FailoverState before) =>
        from resource in state.Resources
        let stop = before.Resources.FirstOrDefault(each => each.Spec.Name == resource.Spec.Name)?.LastStop
        let owner = resource.Code == ReasonCodes.Unmanaged ? null : resource.Owner
        select $"{resource.Spec.Name} is on [{owner}]{(resource.LastStop == stop ? "" : " after a stop")}";

    private Step TakeStep()
    {
        var step = _random.Chance(0.45) ? DrawEdit() : DrawCommand();
        _world.TraceSink?.Invoke($"---- {step.Description}");
        Carry(step);
        return step;
    }

    private void Carry(Step step)
    {
        _checker.OnIntent(_intent = step.Intent);
        foreach (var command in step.Commands) Console.SubmitOperatorCommand(command);
        foreach (var host in step.File is null ? [] : _world.Hosts) host.ReloadResources(step.File ?? []);
    }

    private Step DrawEdit()
    {
        var (file, description) = _editor.Edit(_intent);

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

        return new Step(description, intent) { File = Service.Expand(file, _nodes) };
    }

    private Step DrawCommand()
    {
        var (service, node) = (_intent.File[_random.Next(_intent.File.Count)], _nodes[_random.Next(_nodes.Length)]);
        var head = _intent.FindHead(service);
        switch (_random.Next(10))
        {
            case 0 or 1 or 2 when _intent.Held.Count == 0 || _random.Chance(0.4):
                return Act(ResourceAction.Hold, service.Name, _intent with { Held = _intent.Held.Add(service.Name) });
            case 0 or 1 or 2:
                var held = _intent.Held.Order(StringComparer.Ordinal).First();
                return Act(ResourceAction.Release, held, _intent with { Held = _intent.Held.Remove(held) });
            case 3 or 4 when !head.IsClone:
                _checker.OnMoveRequested(head.Name, node);
                return Act(ResourceAction.Move, head.Name, _intent with { Moves = _intent.Moves.SetItem(head.Thing, node) }, node);
            case 5:
                _checker.OnRestartRequested(service);
                return Act(ResourceAction.Restart, service.Name, _intent);
            case 6 when !_intent.Stopped.Contains(service.Thing):
                return Act(ResourceAction.Stop, service.Name, _intent with { Stopped = _intent.Stopped.Add(service.Thing) });
            case 6:
                return Act(ResourceAction.Start, service.Name, _intent);
            case 7 when !_checker.HasFault && _stoppedHost is not { IsRunning: true }:
                return StopOrStartNode(_world.Hosts[node.Value - 1]);
            default:
                var isOn = _standby.Add(node) || !_standby.Remove(node);
                var description = $"{(isOn ? "standby" : "online")} {node}";
                return new Step(description, WithVacatedNodes()) { Commands = [new Operation.Standby(node, isOn)] };
        }
    }

    private Step StopOrStartNode(SimulatedHost host)
    {
        var stopped = _stoppedHost;
        _stoppedHost = stopped is null ? host : null;
        var step =
            new Step(stopped is null ? $"stop node {host.Id}" : $"start node {stopped.Id}", WithVacatedNodes()) { IsPredictable = false };

        // Until a started node has joined, the stop of another ends the quorum, so it asks all nodes to stop their resources (I97).
        if (stopped is null && host.Node?.Quorum is { IsQuorate: true } quorum && quorum.Members.Any(static member => !member.IsPresent))
            _checker.OnIntent(step.Intent with { Vacated = [.. _nodes] });
        _checker.OnIntent(step.Intent);
        if (stopped is null) host.StopCleanly();
        else stopped.Start(hasDisk: true);
        return step;
    }

    private OperatorIntent WithVacatedNodes() =>
        _intent with { Vacated = [.. _standby, .. _stoppedHost is { } host ? [host.Id] : (NodeId[])[]] };

    private static Step Act(ResourceAction action, string name, OperatorIntent intent, NodeId node = default) =>
        new($"{action} {name} {node}", intent) { Commands = [new Operation.ResourceCommand(name, action, node)] };

    /// <summary>Injects a fault that strikes during the next steps, and ends by itself.</summary>
    private void InjectFault()
    {
        var (host, kind) = (_world.Hosts[_random.Next(_nodes.Length)], _random.Next(6));
        var (delay, duration) = ((long)_random.NextLogUniform(1e6, 2 * Second), (long)_random.NextLogUniform(0.5 * Second, 12 * Second));
        if (_stoppedHost is not null) return;
        (_checker.FaultyHost, _faultEndsAt) = (host, _world.Now + delay + duration);
        _world.ScheduleAt(_world.Now + delay, () =>
        {
            _world.TraceSink?.Invoke($"---- fault {kind} of node {host.Id} for {duration / 1_000_000} ms");
            switch (kind)
            {
                case 0: host.LosePower(); break;
                case 1: host.Crash(); break;
                case 2: host.KillKeeper(duration, withProcesses: false); break;
                case 3: host.FreezeKeeper(duration); break;
                case 4: host.PauseHost(duration); break;
                default: CutOff(host, 1); break;
            }
        });
        _world.ScheduleAt(_faultEndsAt, () =>
        {
            if (kind <= 1) host.Start(hasDisk: true);
            if (kind == 5) CutOff(host, -1);
        });
    }

    private void CutOff(SimulatedHost host, int change)
    {
        foreach (var other in _world.Hosts.Where(other => other != host))
        {
            _world.Network.ChangeLinkBlockCount(host.NodeIndex, other.NodeIndex, 0, change);
            _world.Network.ChangeLinkBlockCount(other.NodeIndex, host.NodeIndex, 0, change);
        }
    }

    private void UndoEverything()
    {
        _world.TraceSink?.Invoke("---- undo everything");
        if (_stoppedHost is not null) Carry(StopOrStartNode(_stoppedHost));
        AwaitRest("all nodes were started");
        _standby.Clear();
        var file = _intent.File.RemoveAll(static service => service.Thing.StartsWith("twin", StringComparison.Ordinal));
        file = FileEditor.HasHiddenConflict(file) || file.IsEmpty ? _editor.Original : file;

        // Not null: the cluster is at rest.
        var names = Console.Node!.Resources.Resources.Select(static resource => resource.Spec.ConfiguredName).Distinct().ToList();
        ResourceAction[] actions = [ResourceAction.Release, ResourceAction.Start, ResourceAction.Clear];
        Carry(new Step("", _intent with { File = file, Held = [], Vacated = [] })
        {
            File = Service.Expand(file, _nodes),
            Commands =
            [
                .. _nodes.Select(static node => new Operation.Standby(node, false)),
                .. names.SelectMany(_ => actions, static (name, action) => new Operation.ResourceCommand(name, action, default)),
            ],
        });
    }

    private void AwaitRest(string after, bool mustAllRun = false)
    {
        Advance(Math.Max(_faultEndsAt - _world.Now, 0));
        var (deadline, calm) = (_world.Now + RestTimeout, 0);
        for (; calm < (_checker.HasFault ? 12 : 3); calm = FindUnrest(mustAllRun) is null ? calm + 1 : 0)
        {
            if (_world.Now > deadline && FindUnrest(mustAllRun) is { } unrest)
                throw new InvariantViolationException("I83", $"after {after}, {unrest}");
            Advance(Second / 4);
        }

        var fenced = _world.FencingStatistics is var statistics ? (int)(statistics.FencedHostCount + statistics.WatchdogResetCount) : 0;
        if (fenced > _fencedCount && !_checker.HasFault) throw new InvariantViolationException("I83", $"a node was fenced after {after}");
        _fencedCount = fenced;

        // A fault may have swallowed a command. The operator sees that, and no longer relies on a hold that is not shown.
        if (_checker.HasFault) AdoptShownState();
        _checker.OnRest();
    }

    private void AdoptShownState()
    {
        // Not null: the cluster is at rest.
        var state = Console.Node!.Resources;
        _standby.Clear();
        _standby.UnionWith(state.Standby);
        var held = state.Resources.Where(static resource => resource.IsHeld).Select(static resource => resource.Spec.ConfiguredName);
        var moves = state.Resources.Where(static resource => resource.MovedTo is not null)
            .Select(resource => KeyValuePair.Create(_checker.Describe(resource.Spec).Thing, resource.MovedTo.GetValueOrDefault()));
        _checker.OnIntent(_intent = WithVacatedNodes() with { Held = [.. held], Moves = _intent.Moves.SetItems(moves) });
    }

    private string? FindUnrest(bool mustAllRun)
    {
        var digest = ResourceSpecCodec.Digest(Service.Expand(_intent.File, _nodes));
        foreach (var host in _world.Hosts)
        {
            if (host == _stoppedHost && !host.IsRunning) continue;
            if (host == _stoppedHost || host.Node?.Resources is not { IsPrimary: true, WithoutKeeper.Count: 0 } state
                || state.ConfigurationDigest != digest
                || host.LastRegularView?.Members.Count != _nodes.Length - (_stoppedHost is null ? 0 : 1))
                return $"node {host.Id} has not settled";
            var busy = state.Resources.FirstOrDefault(resource => mustAllRun
                ? resource.State != ResourceState.Running || resource.IsRemoved
                : resource is { NeedsOperator: false, State: ResourceState.Starting or ResourceState.Stopping or ResourceState.Blocked });
            if (busy is not null) return $"{busy.Spec.Name} stays {busy.State} without asking for an operator: {busy.Reason}";
        }

        return null;
    }

    private void Advance(long duration)
    {
        _world.RunTo(_world.Now + duration);
        if (_world.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
    }

    private sealed record Step(string Description, OperatorIntent Intent)
    {
        public IReadOnlyList<Operation> Commands { get; init; } = [];

        public ResourceSpec[]? File { get; init; }

        public bool IsPredictable { get; init; } = true;
    }
}
