using Membership.Checkpoints;
using Membership.Links;

namespace Membership.Node;

/// <content>Checkpoint inputs: the clients' requests, and the disk's completions.</content>
public sealed partial class MembershipNode
{
    /// <summary>The state of the checkpoints.</summary>
    public CheckpointNode Checkpoints { get; }

    /// <summary>
    /// Submits a request. <paramref name="done"/> is called once, within <see cref="CheckpointNode.Patience"/> and possibly before this
    /// method returns. It must not give the node an input.
    /// </summary>
    public void RequestCheckpoint(Instant now, CheckpointRequest request, Action<CheckpointResult> done, INodeEffects effects)
    {
        BeginInput(now, effects);
        Checkpoints.Request(now, request, done);
        EndInput();
    }

    /// <summary>Reports that the table from <see cref="INodeEffects.PersistCheckpoints"/> is durable.</summary>
    public void OnCheckpointsPersisted(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        Checkpoints.OnPersisted();
        EndInput();
    }
}
