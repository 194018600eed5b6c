using Membership.Daemon.Views;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Replication;

namespace Membership.Daemon.Timeline;

/// <summary>Derives <see cref="FencingEvent"/>s from consecutive resource states. Not thread-safe.</summary>
/// <remarks>
/// Several members may submit the same proof, and an operation that is out of date has no effect. So an applied operation counts only once,
/// and only if the state shows its effect.
/// </remarks>
/// <param name="nameOf">Returns the name of a node.</param>
internal sealed class FencingEventDetector(Func<NodeId, string> nameOf)
{
    public const string CancellationReason = "the node rejoined first, or fencing was no longer required";
    public const string UnknownResultText = "this node did not receive the result";

    private readonly List<(NodeId Sender, Operation Operation)> _applied = [];   // since the previous primary state
    private readonly Dictionary<NodeId, ulong> _absences = [];                   // the latest known absence of each node
    private readonly Dictionary<NodeId, ulong> _resetAbsences = [];
    private readonly HashSet<NodeId> _poweredOn = [];
    private FailoverState _previous = FailoverState.Unknown;

    /// <summary>Returns the events since the previous state. The first state yields the last hour's operations, as late.</summary>
    public IReadOnlyList<FencingEvent> Detect(FailoverState state)
    {
        foreach (var (sender, operation) in state.Applied) _applied.Add((sender, operation));
        if (!state.IsPrimary) return [];
        foreach (var absence in state.Awaited.Concat(state.Confirmed)) _absences[absence.Node] = absence.Id;
        List<FencingEvent> events = [];
        foreach (var node in state.Fencing.Concat(_previous.Fencing).Select(static machine => machine.Node).Distinct())
            events.AddRange(DetectOperations(state, Find(_previous, node), Find(state, node)));
        foreach (var (sender, operation) in _applied)
        {
            if (DetectFollowUp(state, sender, operation, events) is { } followUp)
                events.Add(followUp with { AbsenceId = _absences.GetValueOrDefault(followUp.Node) });
        }

        _applied.Clear();
        _previous = state;
        return events;
    }

    private IEnumerable<FencingEvent> DetectOperations(FailoverState state, NodeFencingState before, NodeFencingState machine)
    {
        var (node, name) = (machine.Node, nameOf(machine.Node));
        if (machine.IsPowerOnPending && !before.IsPowerOnPending) _poweredOn.Remove(node);
        foreach (var position in machine.RecentAttempts.Except(before.RecentAttempts))
        {
            _poweredOn.Remove(node);
            yield return DescribeResult(state, machine, position);
        }

        if (before.Executor is not null && before.DecidedAt != machine.DecidedAt && !machine.RecentAttempts.Contains(before.DecidedAt))
        {
            yield return new(node, FencingEvent.Cancelled, $"fencing of {name} was cancelled", CancellationReason)
            {
                DecidedAt = before.DecidedAt,
            };
        }

        if (machine.Executor is { } executor && machine.DecidedAt != before.DecidedAt)
        {
            yield return new(node, FencingEvent.Started, $"{nameOf(executor)} is fencing {name}", DescribeReason(state, machine))
            {
                DecidedAt = machine.DecidedAt,
                Executor = nameOf(executor),
            };
        }
    }

    /// <summary>The replicated state has a result only for a node's latest operation, and a code only from protocol version 4 on.</summary>
    private FencingEvent DescribeResult(FailoverState state, NodeFencingState machine, LogPosition position)
    {
        var (name, isLatest) = (nameOf(machine.Node), machine.RecentAttempts[^1] == position);
        var witnessed = _applied.Select(applied => applied.Operation switch
        {
            Operation.FenceFinished { HasBegun: true } finished when finished.DecidedAt == position =>
                finished.Answer == PowerStatus.Off ? FencingEvent.Off : FencingEvent.Failed,
            Operation.FenceExpired expired when expired.DecidedAt == position => FencingEvent.TimedOut,
            _ => null,
        }).FirstOrDefault(static code => code is not null);
        var code = isLatest && machine.OutcomeCode.Length > 0
            ? machine.OutcomeCode
            : witnessed ?? (isLatest && state.ConfirmedDown.Contains(machine.Node) ? FencingEvent.Off : FencingEvent.Unknown);
        var text = code switch
        {
            FencingEvent.Off => $"{name} was fenced",
            FencingEvent.Failed => $"fencing of {name} failed: the power-off is not confirmed",
            FencingEvent.TimedOut => $"fencing of {name} timed out: the power-off is not confirmed",
            _ => $"fencing of {name} was attempted",
        };
        var detail = isLatest && !machine.Outcome.IsEmpty ? QuorumProtoMapper.Format(machine.Outcome, nameOf) : UnknownResultText;
        return new(machine.Node, code, text, detail)
        {
            DecidedAt = position,
            IsLate = witnessed is null,
        };
    }

    private FencingEvent? DetectFollowUp(FailoverState state, NodeId sender, Operation operation, List<FencingEvent> found)
    {
        switch (operation)
        {
            case Operation.NodeProvedDown { Proof: DownProof.Watchdog } reset
                when _previous.Awaited.Contains(new Absence(reset.Node, reset.AbsenceId))
                    && _resetAbsences.GetValueOrDefault(reset.Node) != reset.AbsenceId:
                _resetAbsences[reset.Node] = reset.AbsenceId;
                return new(
                    reset.Node, FencingEvent.WatchdogReset, $"{nameOf(reset.Node)} is considered reset by its watchdog",
                    $"its lease and its watchdog timeout of {Units.Format(Find(_previous, reset.Node).Watchdog)} have expired, "
                    + "so the host was reset unless it had stopped its exclusive resources");
            case Operation.NodeProvedDown { Proof: DownProof.Devices } off when IsNewlyDown(off.Node):
                return new(
                    off.Node, FencingEvent.ConfirmedOff, $"{nameOf(off.Node)} is confirmed off",
                    $"its fence devices reported that to a status query from {nameOf(sender)}");
            case Operation.ConfirmAbsence down when IsNewlyDown(down.Node):
                return new(
                    down.Node, FencingEvent.ConfirmedDown, $"{nameOf(down.Node)} is confirmed down",
                    $"an operator confirmed that on {nameOf(sender)}");
            case Operation.PoweredOn on when _poweredOn.Add(on.Node):
                // After a failed operation, the node may never have lost power.
                var wasOff = _previous.ConfirmedDown.Contains(on.Node) || Find(state, on.Node).OutcomeCode == FencingEvent.Off;
                return new(
                    on.Node, FencingEvent.PoweredOn, $"{nameOf(on.Node)} {(wasOff ? "was powered on again" : "has power")}",
                    $"its fence devices reported to {nameOf(sender)} that it is on");
            default: return null;
        }

        bool IsNewlyDown(NodeId node) => state.ConfirmedDown.Contains(node) && !_previous.ConfirmedDown.Contains(node)
            && !found.Exists(other => other.Node == node && other.Code is FencingEvent.ConfirmedOff or FencingEvent.ConfirmedDown);
    }

    /// <summary>Describes why a node had to be fenced, based on the state at the time of the decision.</summary>
    private static string DescribeReason(FailoverState state, NodeFencingState machine)
    {
        if (machine.IsWantedOff) return "requested by an operator";
        if (state.FencingRequests.FirstOrDefault(each => each.Request.Node == machine.Node && each.Proof is null) is { } open)
            return $"{open.Request.Copy} was lost, and another copy requested the fencing";
        var stuck = state.Resources.Where(resource => resource.Owner == machine.Node && resource.State == ResourceState.Stopping)
            .Select(static resource => resource.Spec.Name)
            .ToList();
        if (stuck.Count > 0) return $"{NameListFormatter.Join(stuck)} failed to stop on the node";
        var waiting = state.Resources.Where(resource => resource.LostWith == machine.Node && resource.Spec.Exclusive)
            .Select(static resource => resource.Spec.Name)
            .ToList();
        return waiting.Count > 0
            ? $"the node was missing, and {NameListFormatter.Join(waiting)} could not start elsewhere until it was fenced"
            : "the node was missing and may have held something that another node was waiting for";
    }

    private static NodeFencingState Find(FailoverState state, NodeId node) =>
        state.Fencing.FirstOrDefault(machine => machine.Node == node) ?? new NodeFencingState(node, []);
}
