using Membership.Daemon.Configuration;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>Judges whether a machine that fails can be switched off, and which ones were.</summary>
internal static class FenceProblems
{
    /// <summary>The problems of this kind.</summary>
    public static IEnumerable<Problem> Of(ProblemFacts facts)
    {
        if (Watchdog(facts) is { } watchdog) yield return watchdog;
        if (facts.Resources?.State is not { IsPrimary: true } state || facts.Quorum is not { RulesNumber: >= PowerPlan.FirstRules }) yield break;
        if (Missing(facts, state) is { } missing) yield return missing;
        foreach (var machine in state.Machines)
        {
            var name = facts.NameOf(machine.Node);
            if (Device(facts, machine, name) is { } device) yield return device;
            if (machine.Shots.Count >= MachineState.ShotsMax && !machine.IsWantedOff)
                yield return new Problem(ProblemKind.FenceLimit, name, $"The cluster has switched {name} off, or tried to, {machine.Shots.Count} times within an hour, and does not do so again by itself.", "See why it fails each time it comes back, before it takes part again.") { Command = "mbr fence history" };
            if (Going(facts, state, machine, name) is { } going) yield return going;
        }
    }

    /// <summary>Known before it is needed. Of a machine that is gone its management board is often gone too: what waits for that says so.</summary>
    private static Problem? Device(ProblemFacts facts, MachineState machine, string name)
    {
        if (IsMissing(facts, machine.Node)) return machine.IsStarting ? SomeFaulty(facts, machine, name) : null;
        var silent = machine.Means.Where(static means => !means.Value.Answers).ToList();
        if (silent.Count == 0) return SomeFaulty(facts, machine, name);
        var first = facts.NameOf(silent[0].Key);
        var others = Names.Of([.. silent.Select(means => facts.NameOf(means.Key))]);
        return new Problem(
            ProblemKind.FenceDevice, name, $"The power devices of {name} do not answer {others}: {facts.Sentences.WithNames(silent[0].Value.Reason).TrimEnd('.')}.",
            $"Mend that before {name} fails: what must never run twice would wait for somebody to look. Then ask them again.")
        { Command = $"mbr fence test {name}", On = first };
    }

    /// <summary>One of several devices is faulty, which only the node that queried them knows. A result from before a reload is ignored.</summary>
    private static Problem? SomeFaulty(ProblemFacts facts, MachineState machine, string name)
    {
        var isCurrent = machine.Means.Any(means => means.Key == facts.Self.Id && means.Value.WasAsked);
        if (!isCurrent || !facts.SilentDevices.TryGetValue(name, out var reason)) return null;
        var text = $"A fence device of {name} failed a check from {facts.Self.Name}: {reason.TrimEnd('.')}.";
        var next = machine.IsStarting
            ? $"Power may not be restored to {name}. Fix the device or switch it on, then test it again."
            : "Fix the device or switch it on, then test it again.";
        return new(ProblemKind.FenceDevice, name, text, next) { Command = $"mbr fence test {name}", On = facts.Self.Name, IsOwn = true };
    }

    private static Problem? Going(ProblemFacts facts, FailoverState state, MachineState machine, string name)
    {
        if (machine.Shooter is { } shooter) return new Problem(ProblemKind.FenceRunning, name, $"{facts.NameOf(shooter)} is switching {name} off.", "Wait: when it is off, what waits for that starts elsewhere.");
        if (!IsMissing(facts, machine.Node))
        {
            return machine.IsWantedOff
                ? new Problem(ProblemKind.FenceRunning, name, $"{name} is to be switched off by an operator's word, when all that can leave it has left.", "Wait, or take it back.") { Command = $"mbr fence on {name}" }
                : null;
        }

        if (!state.ConfirmedDown.Contains(machine.Node) || state.GoneForGood.Contains(machine.Node) || machine.IsStarting) return null;
        var by = machine.IsWantedOff ? "an operator" : machine is { Shots.Count: > 0, IsToComeBack: false } ? "the cluster" : null;
        return by is null ? null : new Problem(ProblemKind.MachineOff, name, $"{name} was switched off by {by}, and stays off.", "When it is well, switch it on again.") { Command = $"mbr fence on {name}" };
    }

    /// <summary>One for all of them: the file has to be written once.</summary>
    private static Problem? Missing(ProblemFacts facts, FailoverState state)
    {
        var exclusive = state.Resources.Where(resource => resource is { Spec.Exclusive: true, IsStopped: false } && facts.Configuration.Nodes.Count(node => MayRun(resource.Spec, node)) > 1).Select(static resource => resource.Spec).ToList();
        var bare = facts.Configuration.Nodes
            .Where(node => exclusive.Exists(spec => MayRun(spec, node)) && !IsMissing(facts, node.Id) && !state.WithoutKeeper.Contains(node.Id))
            .Where(node => !state.Machines.Any(machine => machine.Node == node.Id && (machine.Means.Count > 0 || machine.Watchdog > TimeSpan.Zero)))
            .Where(node => node.Fence.Count == 0 || !IsAlone(facts, node.Id))   // only other members report a node's devices
            .Select(static node => node.Name).ToList();
        if (bare.Count == 0) return null;
        var (have, one) = bare.Count == 1 ? ("has", "it") : ("have", "one of them");
        return new Problem(
            ProblemKind.FenceMissing, facts.Configuration.Cluster,
            $"{Names.Of(bare)} {have} neither a power device nor a watchdog that counts: if {one} is lost, {Names.Of([.. exclusive.Select(static spec => spec.Name)], "or")} waits until somebody has looked at the machine.",
            "Name what can switch them off under `fence` in the file, or a `watchdog`.");
    }

    private static bool MayRun(ResourceSpec spec, NodeConfiguration node) => !node.IsListener && (spec.Only.Count == 0 || spec.Only.Contains(node.Id));

    private static bool IsAlone(ProblemFacts facts, NodeId node) =>
        facts.Quorum?.Members.All(member => member.Node == node || !member.IsPresent) ?? false;

    private static bool IsMissing(ProblemFacts facts, NodeId node) => facts.Quorum?.Members.Any(member => member.Node == node && !member.IsPresent) ?? false;

    /// <summary>The file names one, and it proves nothing.</summary>
    private static Problem? Watchdog(ProblemFacts facts)
    {
        var self = facts.Self.Name;
        return facts.Configuration.Find(facts.Self.Id)?.Watchdog is null || facts.Keeper is not { Answers: true, Watchdog: { WatchdogMs: 0 } said }
            ? null
            : new Problem(ProblemKind.Watchdog, self, $"The watchdog of {self} does not count as proof that the machine is off: {said.Reason.TrimEnd('.')}.", "Mend that, or name a power device under `fence`.") { IsOwn = true };
    }
}
