using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Problems;

/// <summary>Detects faulty fence devices and watchdogs, and reports nodes that are being fenced or were fenced.</summary>
internal static class FenceProblems
{
    /// <summary>Returns the fencing and watchdog problems.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (DetectUnusableWatchdog(facts) is { } watchdog) yield return watchdog;
        if (facts.Resources?.State is not { IsPrimary: true } state) yield break;
        foreach (var open in state.FencingRequests.Where(static each => each.Proof is null).DistinctBy(static each => each.Request.Node))
            yield return DescribeOpenRequest(facts, open);
        foreach (var machine in state.Fencing)
        {
            var name = facts.NameOf(machine.Node);
            if (DetectUnresponsiveDevices(facts, machine, name) is { } device) yield return device;
            if (machine.RecentAttempts.Count >= NodeFencingState.AttemptsPerHourMax && !machine.IsWantedOff)
                yield return new Problem(
                    ProblemKind.FencingLimitReached, name,
                    $"The cluster has fenced {name}, or tried to, {machine.RecentAttempts.Count} times within an hour. "
                    + $"Automatic fencing of this node is suspended.",
                    "Find out why the node fails each time it comes back, before you let it rejoin.")
                {
                    SuggestedCommand = "mbr fence history",
                };
            if (DescribeFencingInProgress(facts, state, machine, name) is { } inProgress) yield return inProgress;
        }
    }

    private static Problem DescribeOpenRequest(ProblemFacts facts, FencingRequestStatus open)
    {
        var name = facts.NameOf(open.Request.Node);
        return new Problem(
            ProblemKind.FencingRequested, name,
            $"{facts.NameOf(open.Requester)} has lost contact with {open.Request.Copy}, and is blocked until {name} is fenced.",
            $"If the cluster cannot fence {name}, power it off by hand, then run mbr node confirm-down {name}.")
        { SuggestedCommand = "mbr fence list" };
    }

    /// <summary>Reports unresponsive fence devices before they are needed.</summary>
    /// <remarks>
    /// A missing node is skipped unless it is being powered on: its BMC is often down too, and the resources that wait for it report that.
    /// </remarks>
    private static Problem? DetectUnresponsiveDevices(ProblemFacts facts, NodeFencingState machine, string name)
    {
        if (IsMissing(facts, machine.Node)) return machine.IsBooting ? DetectFaultyDevice(facts, machine, name) : null;
        var unresponsive = machine.Capabilities.Where(static means => !means.Value.DevicesRespond).ToList();
        if (unresponsive.Count == 0) return DetectFaultyDevice(facts, machine, name);
        var first = facts.NameOf(unresponsive[0].Key);
        var others = NameListFormatter.Join([.. unresponsive.Select(means => facts.NameOf(means.Key))]);
        return new Problem(
            ProblemKind.FenceDeviceFaulty, name,
            $"The fence devices of {name} do not respond to {others}: "
            + $"{facts.Formatter.Format(unresponsive[0].Value.Reason).TrimEnd('.')}.",
            $"Fix the fence device, then test it again. If {name} fails now, its exclusive resources stay blocked until an operator "
            + $"confirms that it is down.")
        { SuggestedCommand = $"mbr fence test {name}", NodeToRunCommandOn = first };
    }

    /// <summary>
    /// Reports that one of a node's fence devices is faulty. Only the node that queried the devices knows this. A result from before a
    /// reload is ignored.
    /// </summary>
    private static Problem? DetectFaultyDevice(ProblemFacts facts, NodeFencingState machine, string name)
    {
        var isCurrent = machine.Capabilities.Any(means => means.Key == facts.Self.Id && means.Value.WasQueried);
        if (!isCurrent || !facts.UnresponsiveFenceDevices.TryGetValue(name, out var reason)) return null;
        var text = $"A fence device of {name} failed a check from {facts.Self.Name}: {reason.TrimEnd('.')}.";
        var nextStep = machine.IsBooting
            ? $"Power may not be restored to {name}. Fix the device or switch it on, then test it again."
            : "Fix the device or switch it on, then test it again.";
        return new(ProblemKind.FenceDeviceFaulty, name, text, nextStep)
        {
            SuggestedCommand = $"mbr fence test {name}",
            NodeToRunCommandOn = facts.Self.Name,
            IsObservedLocally = true,
        };
    }

    private static Problem? DescribeFencingInProgress(ProblemFacts facts, FailoverState state, NodeFencingState machine, string name)
    {
        if (machine.Executor is { } executor)
            return new Problem(
                ProblemKind.FencingInProgress, name, $"{facts.NameOf(executor)} is fencing {name}.",
                "Its host loses power now. Blocked resources start on other nodes as soon as it is off.");
        if (!machine.NeedsOperator && facts.Resources?.GetSecondsUntilFencing(machine.Node) is { } seconds)
            return new Problem(
                ProblemKind.FencingInProgress, name, $"{name} will be fenced in {seconds}s unless it returns.",
                $"Its host then loses power, so warn anyone who works on it. Only if {name} is already powered off, a confirmation ends "
                + "the wait.")
            { SuggestedCommand = $"mbr node confirm-down {name}" };
        if (!IsMissing(facts, machine.Node))
        {
            return machine.IsWantedOff
                ? new Problem(
                    ProblemKind.FencingInProgress, name,
                    $"An operator requested fencing of {name}. It will be powered off once its movable resources have moved away.",
                    "Warn anyone who works on that host, or cancel the request.")
                { SuggestedCommand = $"mbr fence on {name}" }
                : null;
        }

        if (!state.ConfirmedDown.Contains(machine.Node) || state.PermanentlyDown.Contains(machine.Node) || machine.IsBooting) return null;

        // Any other node was powered on again after its last fencing, and an operator has confirmed that it is down since.
        var staysOff = facts.Configuration.FindNode(machine.Node) is not { FencingLevels.Count: > 0, StaysOffAfterFencing: false };
        var initiator = machine.IsWantedOff ? "an operator"
            : machine is { RecentAttempts.Count: > 0, IsPowerOnPending: false, OutcomeCode: "off" } && staysOff ? "the cluster"
            : null;
        return initiator is null
            ? null
            : new Problem(
                ProblemKind.NodeFencedAndOff, name, $"{name} was fenced by {initiator} and stays powered off.",
                "Power it on again once it is repaired.")
            { SuggestedCommand = $"mbr fence on {name}" };
    }

    private static bool IsMissing(ProblemFacts facts, NodeId node) =>
        facts.Quorum?.Members.Any(member => member.Node == node && !member.IsPresent) ?? false;

    /// <summary>Reports a configured watchdog that the cluster cannot rely on for self-fencing.</summary>
    private static Problem? DetectUnusableWatchdog(ProblemFacts facts)
    {
        var self = facts.Self.Name;
        return facts.Configuration.FindNode(facts.Self.Id)?.Watchdog is null
            || facts.Keeper is not { IsResponding: true, Watchdog: { WatchdogMs: 0 } watchdogStatus }
            ? null
            : new Problem(
                ProblemKind.WatchdogUnusable, self,
                $"The watchdog of {self} cannot be used for self-fencing: {watchdogStatus.Reason.TrimEnd('.')}.",
                "Fix the watchdog, or configure a fence device under `fence`.")
            { IsObservedLocally = true };
    }
}
