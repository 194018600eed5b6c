using Membership.Failover;
using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>The real activity table in an abstract cluster, as a deterministic transition system that can be searched or sampled.</summary>
public static class Model
{
    /// <summary>Returns a cluster with all nodes in one clear view, probed and idle, and then takes the scenario's prefix.</summary>
    public static World Initial(Scenario scenario)
    {
        var world = new World(scenario) { Budget = Budget.Ample };
        var nodes = NodeSets.Enumerate(scenario.AllNodes);
        foreach (var node in nodes) KeeperSteps.Connect(world, node);
        ViewSteps.Form(world, scenario.AllNodes, preferred: 0);
        world = Apply(world, new Step(StepKind.Clear, 0));
        world = nodes.Aggregate(world, static (current, node) => Apply(current, new Step(StepKind.BeginProbe, node)));
        foreach (var text in scenario.Prefix.Split(';', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
            world = Apply(world, FindStep(world, text) ?? throw new ArgumentException($"'{text}' is not enabled.", nameof(scenario)));
        world.Budget = scenario.Budget;
        return world;
    }

    /// <summary>Returns the enabled step that a trace prints as this text, or null.</summary>
    public static Step? FindStep(World world, string text) =>
        GetEnabledSteps(world).Cast<Step?>().FirstOrDefault(step => step.ToString() == text);

    /// <summary>Returns the steps that can happen next, within the budget, in a fixed order.</summary>
    public static List<Step> GetEnabledSteps(World world)
    {
        List<Step> steps = new(32);
        ViewSteps.AddEnabled(world, steps);
        for (var node = 0; node < world.Hosts.Length; node++)
        {
            if (world.Hosts[node].IsOff) continue;
            PlacementSteps.AddEnabled(world, node, steps);
            KeeperSteps.AddEnabled(world, node, steps);
            ProbeSteps.AddEnabled(world, node, steps);
            DaemonSteps.AddEnabled(world, node, steps);
            AbsenceSteps.AddEnabled(world, node, steps);
            OperatorSteps.AddEnabled(world, node, steps);
        }

        steps.RemoveAll(step => step.Cost is { } cost && !world.Budget.Allows(cost));
        return steps;
    }

    /// <summary>Returns the world after an enabled step. The reports and probes of nodes that do not lag are part of the step.</summary>
    public static World Apply(World world, Step step)
    {
        var next = world.Clone();
        next.Violation = null;
        Perform(next, step);
        for (var node = 0; node < next.Hosts.Length; node++)
        {
            if (next.Hosts[node] is not { IsLagging: false, View: not 0 } host) continue;
            while (host.Outbox.Length > 0) KeeperSteps.Deliver(next, node);
            if (host.Probe is not null) ProbeSteps.Answer(next, node);
        }

        if (step.Cost is { } cost) next.Budget = next.Budget.Spend(cost);
        return next;
    }

    /// <summary>Returns the safety violation of the step that led to this world, or null.</summary>
    public static string? Check(World world) => world.Violation;

    /// <summary>Repairs every fault without fencing. Returns null if the instance can then start on each node, or else why not.</summary>
    public static string? CheckProgress(World world) => Recovery.Check(world);

    private static void Perform(World world, Step step)
    {
        var (node, argument, host) = (step.Node, step.Argument, world.Hosts[step.Node]);
        var id = NodeSets.Id(node);
        switch (step.Kind)
        {
            case StepKind.FormView: ViewSteps.Form(world, argument, node); break;
            case StepKind.Cut: ViewSteps.Cut(world, node); break;
            case StepKind.Clear: ViewSteps.AwaitLeases(world, node, AbsenceEvidence.OnClear); break;
            case StepKind.Part: ViewSteps.AwaitLeases(world, node, AbsenceEvidence.OnParted); break;
            case StepKind.Grant: PlacementSteps.Grant(world, node, argument, GrantPhase.Starting); break;
            case StepKind.Reserve: PlacementSteps.Grant(world, node, argument, GrantPhase.Reserved); break;
            case StepKind.Revoke: PlacementSteps.Change(world, node, argument, (_, instance) => ActivityTable.Revoke(instance, id)); break;
            case StepKind.Prevail: PlacementSteps.Change(world, node, argument, (_, rival) => ActivityTable.KeepOnly(rival, id)); break;
            case StepKind.Start: PlacementSteps.CarryOut(world, node, argument, isDeclined: false); break;
            case StepKind.Decline: PlacementSteps.CarryOut(world, node, argument, isDeclined: true); break;
            case StepKind.Stop: KeeperSteps.Stop(host, argument); break;
            case StepKind.ConfirmExclusivity: KeeperSteps.ConfirmExclusivity(host, argument); break;
            case StepKind.StartByHand: OperatorSteps.StartByHand(world, node, argument); break;
            case StepKind.StopByHand: host.Copies[argument] = Copy.None; break;
            case StepKind.ConfirmDown: AbsenceSteps.ConfirmDown(world, node, argument); break;
            case StepKind.SkipProbe: AbsenceSteps.SkipProbe(world, node, argument); break;
            case StepKind.ExpireWatchdog: AbsenceSteps.ExpireWatchdog(world, node, argument); break;
            case StepKind.EndRestartLease: AbsenceSteps.EndRestartLease(world, node, argument); break;
            case StepKind.RepeatEvidence when host.Evidence is { } evidence: AbsenceSteps.Submit(world, node, evidence); break;
            case StepKind.Depart: DaemonSteps.Depart(world, node, isProbed: argument == 1); break;
            case StepKind.Exit: DaemonSteps.Exit(world, node); break;
            case StepKind.AnnounceRestart: DaemonSteps.AnnounceRestart(world, node, isIndefinite: argument == 1); break;
            case StepKind.Crash: DaemonSteps.Crash(world, node); break;
            case StepKind.PowerOff: DaemonSteps.PowerOff(world, node); break;
            case StepKind.StallDisk:
                (host.StalledDisk, host.StalledAt) = (host.TableVersion.Image, host.TableVersion.Table.Position);
                break;
            case StepKind.Lag: host.IsLagging = true; break;
            case StepKind.Deliver: KeeperSteps.Deliver(world, node); break;
            case StepKind.BeginProbe: host.Probe = ProbeSteps.Observe(world, node); break;
            case StepKind.AnswerProbe: ProbeSteps.Answer(world, node); break;
            case StepKind.ExpireLease: KeeperSteps.EndLease(host); break;
            case StepKind.Freeze: KeeperSteps.Freeze(host); break;
            case StepKind.Thaw: KeeperSteps.Connect(world, node); break;
            case StepKind.LoseRecords: KeeperSteps.LoseRecords(world, node); break;
            case StepKind.Hold or StepKind.Release: OperatorSteps.SetHeld(world, node, step.Kind == StepKind.Hold); break;
            case StepKind.Reload: OperatorSteps.Reload(world, node); break;
            default: throw new ArgumentException($"{step} is not enabled.", nameof(step));
        }
    }
}
