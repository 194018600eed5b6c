using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>The actions of an OCF agent with roles, in the order in which a plan takes them. The values are replicated.</summary>
public enum RoleAction : byte
{
    Demote = 0,
    Stop = 1,
    Start = 2,
    Promote = 3,
}

/// <summary>The phases of a <see cref="RoleTransition"/>. The values are replicated.</summary>
public enum TransitionPhase : byte
{
    /// <summary>The running copies are being notified of the action.</summary>
    Before = 0,

    Acting = 1,

    /// <summary>The running copies are being notified that the action has ended.</summary>
    After = 2,
}

/// <summary>An action on one node.</summary>
public readonly record struct RoleStep(RoleAction Action, NodeId Node);

/// <summary>The one action that is under way among the copies of an OCF agent with roles, with its notifications.</summary>
/// <param name="Number">Identifies the transition. A later one has a higher number.</param>
/// <param name="Plan">All actions that were due when the transition began, including its own.</param>
/// <param name="Active">The nodes whose copies ran when the transition began.</param>
/// <param name="Primary">The node that had the primary role when the transition began.</param>
public sealed record RoleTransition(
    ulong Number, RoleStep Step, IReadOnlyList<RoleStep> Plan, IReadOnlyList<NodeId> Active, NodeId? Primary)
{
    public TransitionPhase Phase { get; init; }

    /// <summary>The nodes whose copies have not finished the notification of this phase.</summary>
    public IReadOnlyList<NodeId> Awaited { get; init; } = [];

    internal void Write(StateWriter writer)
    {
        writer.WriteUInt16((ushort)Plan.Count);
        foreach (var step in Plan.Append(Step))
        {
            writer.WriteByte((byte)step.Action);
            writer.WriteNodeId(step.Node);
        }

        writer.WriteUInt64(Number);
        writer.WriteNodeIds(Active);
        writer.WriteNodeId(Primary ?? default);
        writer.WriteByte((byte)Phase);
        writer.WriteNodeIds(Awaited);
    }

    internal static RoleTransition Read(ref StateReader reader)
    {
        var steps = new RoleStep[reader.ReadCount(1 + sizeof(ushort)) + 1];
        for (var i = 0; i < steps.Length; i++) steps[i] = new RoleStep((RoleAction)reader.ReadByte(), reader.ReadNodeId());
        var transition = new RoleTransition(
            reader.ReadUInt64(), steps[^1], steps[..^1], reader.ReadNodeIds(), reader.ReadNodeId() is { Value: > 0 } node ? node : null)
        {
            Phase = (TransitionPhase)reader.ReadByte(),
            Awaited = reader.ReadNodeIds(),
        };
        if (transition.Phase > TransitionPhase.After || steps.Any(static step => step.Action > RoleAction.Promote)) reader.MarkFailed();
        return transition;
    }
}
