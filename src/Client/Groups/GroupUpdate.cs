using System.Diagnostics;
using System.Text;
using Membership.V1;

namespace Membership.Client;

/// <summary>An event in a process group. All members receive the events in the same total order.</summary>
/// <example>
/// <code>
/// await foreach (var update in group.ReadAllAsync(cancellationToken))
/// {
///     switch (update)
///     {
///         case GroupUpdate.Message message: Apply(message.Payload); break;
///         case GroupUpdate.MembersChanged changed: Console.WriteLine($"{changed.Members.Count} members"); break;
///         case GroupUpdate.Interrupted: Reset(); break;   // a fresh join follows, with all members in Joined
///     }
/// }
/// </code>
/// </example>
public abstract record GroupUpdate
{
    private GroupUpdate()
    {
    }

    /// <summary>
    /// The update's position in the connected daemon's event stream, which all groups share. It increases with each update and restarts
    /// when the daemon restarts. Pass it to <see cref="MembershipClient.WatchGroupAsync"/> to read later events. For
    /// <see cref="Interrupted"/>, it is the position of the preceding update.
    /// </summary>
    public ulong StreamPosition { get; init; }

    /// <summary>A message sent by a group member.</summary>
    /// <param name="Sender">The sender, which is a member of the group at this position in the total order.</param>
    /// <param name="Payload">
    /// The bytes as sent. They never change and may be retained. A small payload may share an array of up to 2 KiB with others.
    /// </param>
    /// <param name="Position">The message's position in the total order.</param>
    /// <param name="Level">The delivery guarantee with which the message was delivered.</param>
    /// <param name="Counter">The sending daemon's message counter.</param>
    /// <param name="ViewNumber">The number of the view in which the message was delivered.</param>
    /// <param name="DeliveredAtNs">The connected daemon's monotonic clock at delivery, in nanoseconds.</param>
    /// <example>
    /// <code>
    /// if (update is GroupUpdate.Message message) Console.WriteLine($"{message.Sender}: {message.Text}");
    /// </code>
    /// </example>
    public sealed record Message(
        Member Sender,
        ReadOnlyMemory<byte> Payload,
        OrderPosition Position,
        DeliveryLevel Level,
        ulong Counter,
        ulong ViewNumber,
        long DeliveredAtNs)
        : GroupUpdate
    {
        /// <summary>The payload decoded as UTF-8. Invalid sequences become U+FFFD.</summary>
        public string Text => Encoding.UTF8.GetString(Payload.Span);

        /// <summary>The payload size in bytes, even if the payload was omitted (<see cref="GroupWatchOptions.HeadersOnly"/>).</summary>
        public uint Size { get; init; }

        /// <summary>The first 8 bytes of the payload's SHA-256 hash if the payload was omitted; otherwise empty.</summary>
        public ReadOnlyMemory<byte> Sha256 { get; init; }

        /// <summary>The sender's W3C trace context, or null if the message was not sent within a sampled trace.</summary>
        public string? TraceParent { get; init; }

        /// <summary>
        /// Starts a span in the sender's trace and makes it current. Dispose it when the message has been processed. Returns null if the
        /// message has no trace context, or if nothing listens to <see cref="ClientTelemetry.Name"/>.
        /// </summary>
        public Activity? StartActivity() => ClientTelemetry.StartProcessSpan(TraceParent);

        /// <summary>Formats the sender and the text, for example <c>n1/77.3: hello</c>.</summary>
        public override string ToString() => $"{Sender}: {Text}";
    }

    /// <summary>
    /// Members joined or left the group. In a group's first update, and in the first after <see cref="Interrupted"/>,
    /// <paramref name="Joined"/> contains this client.
    /// </summary>
    /// <param name="Members">The members after the change, in <see cref="Member"/> sort order.</param>
    /// <param name="Joined">The members that joined, in <see cref="Member"/> sort order.</param>
    /// <param name="Left">The members that left, in <see cref="Member"/> sort order.</param>
    /// <param name="Reason">The cause of the change, which applies to all members that joined or left.</param>
    /// <param name="Self">This client's member identity.</param>
    /// <param name="ViewId">The id of the current regular view.</param>
    /// <param name="ViewNumber">The number of the current regular view.</param>
    /// <param name="Change">
    /// The sequence number of this change for the group on the connected node. It may restart after an interruption.
    /// </param>
    /// <example>
    /// <code>
    /// if (update is GroupUpdate.MembersChanged { Reason: GroupReason.NodeDown } changed) TakeOver(changed.Left);
    /// </code>
    /// </example>
    public sealed record MembersChanged(
        IReadOnlyList<Member> Members,
        IReadOnlyList<Member> Joined,
        IReadOnlyList<Member> Left,
        GroupReason Reason,
        Member Self,
        string ViewId,
        ulong ViewNumber,
        ulong Change)
        : GroupUpdate
    {
        /// <summary>
        /// Whether this client joined with this change. If so, this is the first update or earlier updates may be missing.
        /// </summary>
        public bool IsOwnJoin => Joined.Contains(Self);

        /// <summary>Formats the change, for example <c>members n1/77.3 n2/78.1, joined n2/78.1 (Join)</c>.</summary>
        public override string ToString() =>
            $"members {string.Join(' ', Members)}{(Joined.Count > 0 ? $", joined {string.Join(' ', Joined)}" : "")}{(Left.Count > 0 ? $", left {string.Join(' ', Left)}" : "")} ({Reason})";
    }

    /// <summary>
    /// This client lost its group membership. Updates may be missing at this point, and the other members saw this client leave.
    /// </summary>
    /// <remarks>
    /// The client rejoins as soon as the daemon is reachable, and a <see cref="MembersChanged"/> with a new
    /// <see cref="MembersChanged.Self"/> follows. State built from earlier updates must be rebuilt, fetched from another member, or caught
    /// up. The missed updates lie between <see cref="GroupUpdate.StreamPosition"/> and the position of the new join. They can be read if
    /// the daemon has not restarted and kept recording the group, which it does for 30 s after it disconnects a slow client and while
    /// another of its clients is a member.
    /// </remarks>
    /// <param name="Cause">
    /// The cause of the interruption. <see cref="MembershipReason.CutOff"/> means that this client read too slowly.
    /// </param>
    /// <example>
    /// <code>
    /// case GroupUpdate.Interrupted interrupted: lost = interrupted; break;
    /// case GroupUpdate.MembersChanged { IsOwnJoin: true } joined when lost is not null:
    ///     var missed = new GroupWatchOptions { AfterPosition = lost.StreamPosition, Boot = lost.Boot };
    ///     await foreach (var update in client.WatchGroupAsync(group.Name, missed, cancellationToken))
    ///     {
    ///         if (update.StreamPosition &gt;= joined.StreamPosition) break;
    ///         Apply(update);
    ///     }
    ///     break;   // SubscriptionCutException: some of the missed updates are no longer available
    /// </code>
    /// </example>
    public sealed record Interrupted(MembershipException Cause) : GroupUpdate
    {
        /// <summary>The incarnation id (16 hex digits) of the daemon that issued <see cref="GroupUpdate.StreamPosition"/>.</summary>
        public string Boot { get; init; } = "";

        /// <summary>Returns <c>interrupted: </c> followed by the cause.</summary>
        public override string ToString() => $"interrupted: {Cause.Message}";
    }
}

/// <summary>A message's position in the total order.</summary>
/// <remarks>
/// Positions in one ring are ordered by <see cref="Seq"/>, then <see cref="Index"/>. Positions in different rings are not comparable.
/// </remarks>
/// <param name="RingId">The id of the ring that ordered the message.</param>
/// <param name="Seq">The sequence number of the message's frame in that ring.</param>
/// <param name="Index">The message's index within the frame.</param>
/// <example>
/// <code>
/// Console.WriteLine(receipt.Position);   // 1.2a.9f3c51d0/7.0
/// </code>
/// </example>
public readonly record struct OrderPosition(string RingId, ulong Seq, uint Index)
{
    /// <summary>Formats the ring id, frame number and index, for example <c>1.2a.9f3c51d0/7.0</c>.</summary>
    public override string ToString() => $"{RingId}/{Seq}.{Index}";
}
