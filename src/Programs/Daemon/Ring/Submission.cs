using Membership.Cpg;
using Membership.Grpc.Messages;
using Membership.Totem;

namespace Membership.Daemon.Ring;

/// <summary>
/// A message queued for the ring thread, optionally followed by further small messages. Queuing each small message separately would cost
/// more than ordering it.
/// </summary>
/// <param name="Payload">
/// The current message. Its memory must not change until the sink is called for the last message of the submission.
/// </param>
/// <param name="Level">The requested delivery guarantee.</param>
/// <param name="Slot">The slot of the sender's group membership, or 0 for a raw ring message that belongs to no group.</param>
/// <param name="Sink">Receives the result of each message.</param>
/// <param name="Tag">Identifies the current message to the sink. It increases by one for each following message.</param>
/// <param name="FollowingPayloads">
/// The remaining payloads as serialized in the request. Must contain only well-formed protobuf bytes fields.
/// </param>
/// <param name="TraceParent">The trace context of group messages, or null.</param>
/// <param name="ExpectsAnswers">Whether the members of the group will answer at once.</param>
internal record struct Submission(
    ReadOnlyMemory<byte> Payload,
    DeliveryLevel Level,
    uint Slot,
    ISubmitResultSink Sink,
    ulong Tag,
    ReadOnlyMemory<byte> FollowingPayloads = default,
    byte[]? TraceParent = null,
    bool ExpectsAnswers = false)
{
    /// <summary>The number of payload bytes that this submission keeps in use.</summary>
    public readonly int TotalPayloadBytes => Payload.Length + FollowingPayloads.Length;

    /// <summary>
    /// Reports the result of <see cref="Payload"/> to the sink and advances to the next message. Returns false if there is none.
    /// </summary>
    public bool CompleteAndAdvance(SendResult result)
    {
        Sink.OnSubmitResult(Tag, result, isLast: FollowingPayloads.IsEmpty);
        var fields = new WireReader(FollowingPayloads.Span);
        if (!fields.Next()) return false;
        var end = FollowingPayloads.Length - fields.Left;
        (Payload, FollowingPayloads) = (FollowingPayloads[(end - fields.Bytes.Length)..end], FollowingPayloads[end..]);
        Tag++;
        return true;
    }

    /// <summary>Fails all remaining messages because the ring thread has stopped.</summary>
    public void RejectAll()
    {
        while (CompleteAndAdvance(new SendResult(GroupRequestStatus.NotRunning, 0))) { }
    }
}
