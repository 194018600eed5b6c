using System.Globalization;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Virtual;
using static Membership.Simulation.Runs.SimulationRun;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Follows the advice of one host until everything serves, and repairs no host and no network (I117). It takes the first remedy whose
/// precondition it can establish.
/// </summary>
internal sealed class AdvisedOperator(SimulationRun run, ObservedHosts observed)
{
    /// <summary>Covers the two minutes before a node fences one that it has not met, and the fencing itself.</summary>
    private const long WaitMax = 200 * Second;

    /// <summary>The time that an operator takes to read the status and to type a command.</summary>
    private const long ReadingTime = 5 * Second;

    private readonly List<Remedy> _applied = [];

    /// <summary>Returns the kinds of the remedies that it has applied.</summary>
    public IEnumerable<RemedyKind> Play()
    {
        while (AwaitAdvice() is var (console, name, needs))
        {
            var remedy = needs.Remedies.FirstOrDefault(each => CanApply(console, each));
            var advice = string.Join(", ", needs.Remedies.Select(static each => $"{each.Kind} {each.Node}"));
            if (remedy is null || _applied.Exists(each => (each.Kind, each.Node) == (remedy.Kind, remedy.Node)))
                throw new InvariantViolationException(
                    "I117", $"the advice of node {console.Id} for {name} is a dead end: {advice}; after {string.Join(", ", ListApplied())}");
            run.World.TraceSink?.Invoke($"---- the operator on node {console.Id} applies {remedy.Kind} {remedy.Node}, out of {advice}");
            _applied.Add(remedy);
            observed.Outlooks.OnFault();
            Apply(console, remedy);
            observed.Wait(ReadingTime);
        }

        return ListApplied();
    }

    private IEnumerable<RemedyKind> ListApplied() => _applied.Select(static remedy => remedy.Kind);

    /// <summary>The operator works in the largest partition. Null if no daemon runs.</summary>
    private SimulatedHost? FindConsole() => run.Hosts.Where(static host => host.IsRunning).MinBy(host => observed[host].IsCut);

    /// <summary>Waits while the status has a deadline. Returns null once everything serves, or if no daemon can be asked.</summary>
    private (SimulatedHost Console, string Name, Outlook.Needs Needs)? AwaitAdvice()
    {
        observed.Wait(WaitMax, () => FindConsole() is null || observed.ListDown().Count == 0 || FindAdvice() is not null);
        if (FindConsole() is not { } console || observed.ListDown() is not [var name, ..]) return null;
        return FindAdvice()
            ?? throw new InvariantViolationException(
                "I117", $"{name} stays down under the outlook {observed.Outlooks.Find(console, name)}");
    }

    private (SimulatedHost, string, Outlook.Needs)? FindAdvice()
    {
        foreach (var name in observed.ListDown())
        {
            if (FindConsole() is { } console && observed.Outlooks.Find(console, name) is Outlook.Needs needs) return (console, name, needs);
        }

        return null;
    }

    private bool CanApply(SimulatedHost console, Remedy remedy) => remedy.Kind switch
    {
        RemedyKind.BringBack or RemedyKind.StartWitness => false,
        RemedyKind.StateStayedDown => observed.HasStayedDown(GetHost(remedy.Node), [.. remedy.Absent.Select(node => GetHost(node))]),
        RemedyKind.BringOnline or RemedyKind.Fence or RemedyKind.SkipProbe or RemedyKind.ConfirmDown or RemedyKind.CancelWaitForAll
            or RemedyKind.OverrideQuorum or RemedyKind.LoseWrites => true,
        _ => throw new InvariantViolationException("I117", $"node {console.Id} advises {remedy.Kind}, although no such fault exists"),
    };

    private void Apply(SimulatedHost console, Remedy remedy)
    {
        var (node, name) = (remedy.Node.GetValueOrDefault(), remedy.Resource);
        switch (remedy.Kind)
        {
            case RemedyKind.BringOnline:
                observed[GetHost(node)].IsStandby = false;
                console.SubmitOperatorCommand(new Operation.Standby(node, false));
                break;
            case RemedyKind.Fence:
                observed[GetHost(node)].FencingsAtClusterStop = null;
                run.World.RecordFencingRequest(node);
                console.SubmitOperatorCommand(new Operation.PowerCommand(node, IsOn: false));
                break;
            case RemedyKind.SkipProbe:
                PowerOff([node]);
                console.SubmitOperatorCommand(new Operation.SkipProbe(name, node));
                break;
            case RemedyKind.ConfirmDown:
                PowerOff([node]);
                console.SubmitOperatorCommand(new Operation.ConfirmDown(node));
                break;
            case RemedyKind.CancelWaitForAll:
                PowerOff(remedy.Absent);
                observed.IsWaitCancelled = true;
                console.ChangeQuorum(new QuorumChange.CancelWaitForAll());
                break;
            case RemedyKind.OverrideQuorum:
                PowerOff(remedy.Absent);
                observed.IsWaitCancelled = true;
                run.World.Exemptions.Begin(Exemption.QuorumForced);
                console.ChangeQuorum(new QuorumChange.SetExpectedVotes(ulong.Parse(remedy.Argument, CultureInfo.InvariantCulture)));
                break;
            case RemedyKind.StateStayedDown:
                console.SubmitOperatorCommand(new Operation.Promote(name, node, MayLoseWrites: false) { StayedDown = remedy.Absent });
                break;
            default:
                observed.Database?.MayLoseWritesOn.Add(node);
                console.SubmitOperatorCommand(new Operation.Promote(name, node, MayLoseWrites: true));
                break;
        }
    }

    private void PowerOff(IEnumerable<NodeId> nodes)
    {
        // The fence devices of a host that has no power already stay as they are, so that only the remedy can help.
        foreach (var host in nodes.Select(node => GetHost(node))) LastingSteps.PowerOff(host, host.StatusWhileDown);
        observed.Wait(Second);
    }

    private SimulatedHost GetHost(NodeId? node) => run.Hosts.First(host => host.Id == node);
}
