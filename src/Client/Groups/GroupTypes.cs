namespace Membership.Client;

/// <summary>Options for joining a process group.</summary>
/// <example>
/// <code>
/// await using var group = await client.JoinAsync("orders", new GroupOptions { WithoutOwnMessages = true }, cancellationToken);
/// </code>
/// </example>
public sealed record GroupOptions
{
    /// <summary>Whether to omit this client's own messages from the updates. Their receipts are still returned. Default false.</summary>
    public bool WithoutOwnMessages { get; init; }

    /// <summary>Whether to discard all updates, so that a client that only sends does not have to read them. Default false.</summary>
    public bool WithoutUpdates { get; init; }
}

/// <summary>Selects the start position and the content of a group watch.</summary>
/// <example>
/// <code>
/// await foreach (var update in client.WatchGroupAsync("orders", new GroupWatchOptions { HeadersOnly = true }, cancellationToken))
/// {
///     Console.WriteLine(update.StreamPosition);
/// }
/// </code>
/// </example>
public sealed record GroupWatchOptions
{
    /// <summary>The <see cref="GroupUpdate.StreamPosition"/> after which to resume, or 0 to start with the current members.</summary>
    public ulong AfterPosition { get; init; }

    /// <summary>The incarnation id (16 hex digits) of the daemon that issued <see cref="AfterPosition"/>. Empty skips the check.</summary>
    public string Boot { get; init; } = "";

    /// <summary>Whether to receive each message's size and the first 8 bytes of its SHA-256 hash instead of its payload.</summary>
    public bool HeadersOnly { get; init; }
}

/// <summary>
/// Confirms that a sent message was totally ordered and delivered at the sender's daemon. Whether the other nodes have it depends on the
/// requested delivery level.
/// </summary>
/// <param name="Position">The message's position in the total order.</param>
/// <param name="Counter">The sending daemon's message counter.</param>
/// <param name="DeliveredAtNs">The sending daemon's monotonic clock at delivery, in nanoseconds.</param>
/// <example>
/// <code>
/// var receipt = await group.SendAsync(payload, DeliveryLevel.Safe, cancellationToken);
/// Console.WriteLine(receipt.Position);
/// </code>
/// </example>
public readonly record struct GroupReceipt(OrderPosition Position, ulong Counter, long DeliveredAtNs);

/// <summary>The exception that is thrown when a group message was not delivered, or when its outcome is unknown.</summary>
/// <example>
/// <code>
/// catch (GroupSendException failure) when (!failure.IsIndeterminate)
/// {
///     // No member received the message or ever will, so it is safe to resend.
/// }
/// </code>
/// </example>
public sealed class GroupSendException : MembershipException
{
    /// <summary>Creates the exception, stating whether the message may still have been delivered.</summary>
    public GroupSendException(MembershipReason reason, bool isIndeterminate, string message, Exception? innerException = null)
        : base(reason, message, innerException)
    {
        IsIndeterminate = isIndeterminate;
    }

    /// <summary>Whether the message may have been delivered or may still be. If false, no member has received it or ever will.</summary>
    public bool IsIndeterminate { get; }

    /// <summary>The daemon's receipt for the failed message, or null if the failure occurred in the client.</summary>
    internal V1.Receipt? Receipt { get; init; }
}
