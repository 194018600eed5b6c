using Membership.Cpg;
using Membership.Grpc.Messages;
using Membership.Totem;

namespace Membership.Daemon.Ring;

/// <summary>A message on its way to the ring thread, and small ones that go with it: handing each over by itself would cost more than ordering it.</summary>
/// <param name="Payload">Unchanged until the sink is called for the last of them.</param>
/// <param name="Level">Guarantee asked for.</param>
/// <param name="Slot">0: the raw ring; otherwise the membership whose group it is for.</param>
/// <param name="Sink">Learns the answers.</param>
/// <param name="Tag">Tells the sink which message; one higher for each that follows.</param>
/// <param name="Following">Their payloads as they lie in a request: well-formed protobuf fields of bytes, and nothing else.</param>
internal record struct Submission(ReadOnlyMemory<byte> Payload, DeliveryLevel Level, uint Slot, ISubmitSink Sink, ulong Tag, ReadOnlyMemory<byte> Following = default)
{
    /// <summary>The memory that it keeps in use.</summary>
    public readonly int Bytes => Payload.Length + Following.Length;

    /// <summary>Tells the sink what became of <see cref="Payload"/>. True: the next message has taken its place.</summary>
    public bool Answer(SendResult result)
    {
        Sink.Submitted(Tag, result, isLast: Following.IsEmpty);
        var fields = new WireReader(Following.Span);
        if (!fields.Next()) return false;
        var end = Following.Length - fields.Left;
        (Payload, Following) = (Following[(end - fields.Bytes.Length)..end], Following[end..]);
        Tag++;
        return true;
    }

    /// <summary>The ring thread has ended: none of them is sent.</summary>
    public void Refuse()
    {
        while (Answer(new SendResult(GroupStatus.NotRunning, 0))) { }
    }
}
