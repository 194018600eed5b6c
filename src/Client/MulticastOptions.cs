using Membership.V1;

namespace Membership.Client;

/// <summary>Delivery and flow control settings for a <see cref="MulticastStream"/>.</summary>
/// <example>
/// <code>
/// var options = new MulticastOptions { Level = DeliveryLevel.Safe, MaxOutstanding = 4096 };
/// </code>
/// </example>
public sealed record MulticastOptions
{
    /// <summary>
    /// The delivery guarantee. Agreed delivers in total order; Safe also waits until every member of the view has the message.
    /// </summary>
    public DeliveryLevel Level { get; init; } = DeliveryLevel.Agreed;

    /// <summary>
    /// The maximum number of sent messages whose receipts have not been read. Sends wait at this limit. Default 4096, at least 1.
    /// </summary>
    public int MaxOutstanding { get; init; } = 4096;

    /// <summary>
    /// The maximum payload bytes of sent messages whose receipts have not been read. Sends wait at this limit, and a larger message is sent
    /// alone. Default 64 MiB.
    /// </summary>
    public long MaxOutstandingBytes { get; init; } = 64 << 20;

    /// <summary>The maximum payload bytes batched into one request. A larger message is sent alone. Default 64 KiB.</summary>
    public int BatchBytes { get; init; } = 64 * 1024;

    /// <summary>Whether to count receipts and then discard them. Rejected messages then go unnoticed. Default false.</summary>
    public bool DiscardReceipts { get; init; }

    /// <summary>How long disposing the stream waits for outstanding receipts. Default 10 s.</summary>
    public TimeSpan FlushTimeout { get; init; } = TimeSpan.FromSeconds(10);
}

/// <summary>The result of sending a multicast message: its position in the total order, or the reason why it failed.</summary>
/// <param name="Number">The message's sequence number in its <see cref="MulticastStream"/>, starting at 1.</param>
/// <param name="Counter">The daemon's message counter, or 0 if the message was rejected.</param>
/// <param name="RingId">The id of the ring that ordered the message, or empty if it was rejected.</param>
/// <param name="Seq">The sequence number of the message's frame in that ring.</param>
/// <param name="Index">The message's index within the frame.</param>
/// <param name="DeliveredAtNs">The daemon's monotonic clock at delivery, in nanoseconds.</param>
/// <param name="Failure">A sentence that describes the failure, or null if the message was delivered.</param>
/// <example>
/// <code>
/// if (!receipt.IsDelivered) Console.Error.WriteLine($"message {receipt.Number}: {receipt.Failure}");
/// </code>
/// </example>
public readonly record struct MulticastReceipt(
    long Number, ulong Counter, string RingId, ulong Seq, uint Index, long DeliveredAtNs, string? Failure)
{
    /// <summary>Whether the message was delivered in the total order.</summary>
    public bool IsDelivered => Failure is null;

    /// <summary>
    /// For a failed message, whether other nodes may still have delivered it. If false, no node has delivered it or ever will.
    /// </summary>
    public bool IsIndeterminate { get; init; }
}
