using Proto = Membership.V1;

namespace Membership.Daemon.Streams;

/// <summary>
/// Serializes receipts directly into the wire format of a MulticastResponse (membership.proto). Each stream needs its own encoder. Not
/// thread-safe.
/// </summary>
internal sealed class ReceiptEncoder() : ResponseEncoder(InitialBytes)
{
    private const int InitialBytes = 4096;   // Start small, because most streams have few messages in flight.

    /// <summary>Adds as many available receipts as fit into the response, in submission order.</summary>
    public void Add(ReceiptWindow window)
    {
        while (!IsFull && window.TryDequeue(out var outcome))
        {
            WriteReceipt(Proto.MulticastResponse.ReceiptsFieldNumber, outcome);
            CountEvent();
        }
        window.ReleaseDequeued();
    }
}
