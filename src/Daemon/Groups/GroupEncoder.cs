using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Membership.Daemon.Streams;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>Serializes group events directly into the wire format of a GroupResponse or WatchGroupResponse (group.proto).</summary>
/// <remarks>Each stream needs its own encoder, because the encoder remembers which ring id it last sent to the client. Not thread-safe.</remarks>
/// <param name="log">The log from which events are read.</param>
/// <param name="hashesOnly">True for a watch without payloads. Each payload is then replaced by the first bytes of its SHA-256 hash.</param>
internal sealed class GroupEncoder(GroupLog log, bool hashesOnly) : ResponseEncoder(InitialBytes)
{
    private const int InitialBytes = 4096;     // Start small, because most sessions have little traffic.
    private const int HashBytes = 8;

    /// <summary>The maximum payload bytes in a run (consecutive messages that share one header). A client may store a run in one buffer, so retaining one message retains them all. Larger messages gain little from runs.</summary>
    private const int RunBytesMax = 2048;

    /// <summary>The maximum size of the protobuf tag and length that precede each additional payload in a run.</summary>
    private const int FollowingBytesMax = 3;

    private readonly List<byte[]> _hashes = [];
    private int _era;
    private byte[] _ring = [];
    private (ushort Node, uint Pid, uint Session) _sender;
    private byte[] _senderBytes = [];

    /// <summary>The bytes of group events in the response, excluding receipts and replies. Only these count against the client's flow-control window.</summary>
    public int EventBytes { get; private set; }

    /// <summary>True if the client accepts runs (OpenSession.runs in group.proto), in which consecutive small messages share one header. Set it before the session joins a group or sends a message.</summary>
    public bool WritesRuns { get; set; }

    /// <summary>Writes the daemon's incarnation id into a watch response. The field does not count as an event.</summary>
    public void Boot(ulong boot) => Boot(Proto.WatchGroupResponse.BootFieldNumber, boot);

    /// <inheritdoc/>
    public override void Clear()
    {
        base.Clear();
        EventBytes = 0;
        _hashes.Clear();
    }

    /// <summary>Completes the response of a watch without payloads by appending the payload hashes.</summary>
    public void AppendHashes()
    {
        foreach (var hash in _hashes)
        {
            Ensure(HeaderBytesMax);
            Bytes(Proto.WatchGroupResponse.Sha256FieldNumber, hash);
        }
    }

    /// <summary>Adds the event that the reader just returned. Returns false and leaves the event unconsumed if its record, payload or ring id has been overwritten.</summary>
    public bool TryAdd(GroupReader reader, in GroupRecord record, long offset, Subscription subscription)
    {
        var isAdded = log.TryPayload(offset, record.Prefix, out var payload)
            && (record.IsMessage ? TryMessage(reader, record, offset, subscription, payload) : TryMembership(record, offset, subscription, payload));
        if (!isAdded) reader.Overtaken(offset);
        return isAdded;
    }

    /// <summary>Adds as many available receipts as fit into the response. Returns false if it added none.</summary>
    public bool AddReceipts(ReceiptWindow window)
    {
        (Opened Event, Opened Receipts)? begun = null;
        while (Length < ResponseBytes && window.TryTake(out var outcome))
        {
            if (outcome.IsSilent && outcome.Failure is null) continue;
            if (begun is null)
            {
                Ensure(HeaderBytesMax);
                CountEvent();
                begun = (Open(Proto.GroupResponse.EventsFieldNumber, 0), Open(Proto.GroupEvent.ReceiptsFieldNumber, 0));
            }
            Receipt(Proto.SendReceipts.ReceiptsFieldNumber, outcome, WritesRuns ? window.TakeFollowing(outcome) : 0);
        }
        window.Release();
        if (begun is not var (happened, receipts)) return false;
        Close(receipts);
        Close(happened);
        return true;
    }

    /// <summary>Adds an event that is not part of the total order, such as a reply, a rejection or the final disconnect event.</summary>
    public void Add(Proto.GroupEvent happened)
    {
        var size = happened.CalculateSize();
        Ensure(size + HeaderBytesMax);
        CountEvent();
        Message(Proto.GroupResponse.EventsFieldNumber, happened, size);
    }

    private bool TryMessage(GroupReader reader, in GroupRecord record, long offset, Subscription subscription, ReadOnlySpan<byte> payload)
    {
        if (log.EraOf(record.Era) is not { } era) return false;
        var tellRing = record.Era != _era && !era.RingText.AsSpan().SequenceEqual(_ring);
        var size = record.Prefix.Size;
        var (before, atLeast) = (Length, hashesOnly ? 0 : size);
        var happened = Begin(record, atLeast);
        var message = Open(Proto.GroupEvent.MessageFieldNumber, atLeast);
        Number(Proto.GroupMessage.HandleFieldNumber, subscription.Handle);
        Bytes(Proto.GroupMessage.SenderFieldNumber, Sender(record));
        Number(Proto.GroupMessage.CounterFieldNumber, record.Counter);
        Number(Proto.GroupMessage.LevelFieldNumber, (ulong)(record.Level == (byte)DeliveryLevel.Safe ? Proto.DeliveryLevel.Safe : Proto.DeliveryLevel.Agreed));
        var hash = hashesOnly ? SHA256.HashData(payload)[..HashBytes] : null;
        if (!hashesOnly && size > 0) Bytes(Proto.GroupMessage.PayloadFieldNumber, payload);
        if (!log.IsIntact(offset, record.Prefix)) return TakeBack(before);
        if (hash is not null) _hashes.Add(hash);
        if (tellRing) Bytes(Proto.GroupMessage.RingIdFieldNumber, era.RingText);
        Number(Proto.GroupMessage.SeqFieldNumber, record.Seq);
        Number(Proto.GroupMessage.IndexFieldNumber, (uint)record.Index);
        Number(Proto.GroupMessage.SizeFieldNumber, (uint)size);
        Number(Proto.GroupMessage.ViewNumberFieldNumber, era.ViewNumber);
        if (WritesRuns && size < RunBytesMax / 2) AddFollowing(reader, record);
        Close(message);
        EventBytes += Close(happened);
        (_era, _ring) = (record.Era, era.RingText);
        return true;
    }

    // Appends the following messages of the same run. Stops at an overwritten record, which the reader detects on its next read.
    private void AddFollowing(GroupReader reader, in GroupRecord first)
    {
        var room = RunBytesMax - first.Prefix.Size;
        for (var count = 1; reader.Follows(first, count, out var next, out var offset); count++)
        {
            room -= FollowingBytesMax + next.Size;
            if (room < 0 || !log.TryPayload(offset, next, out var payload)) return;
            Ensure(next.Size + HeaderBytesMax);
            var before = Length;
            Bytes(Proto.GroupMessage.FollowingFieldNumber, payload);
            if (!log.IsIntact(offset, next))
            {
                TakeBackFields(before);
                return;
            }
            reader.Take(next, offset);
        }
    }

    // The log record already holds the serialized GroupMembership fields that come after handle and group.
    private bool TryMembership(in GroupRecord record, long offset, Subscription subscription, ReadOnlySpan<byte> payload)
    {
        var name = subscription.IsNamed ? [] : Encoding.UTF8.GetBytes(subscription.Name);
        var (before, atLeast) = (Length, payload.Length + name.Length);
        var happened = Begin(record, atLeast);
        var membership = Open(Proto.GroupEvent.MembershipFieldNumber, atLeast);
        Number(Proto.GroupMembership.HandleFieldNumber, subscription.Handle);
        if (name.Length > 0) Bytes(Proto.GroupMembership.GroupFieldNumber, name);
        payload.CopyTo(Take(payload.Length));
        if (!log.IsIntact(offset, record.Prefix)) return TakeBack(before);
        Close(membership);
        EventBytes += Close(happened);
        subscription.IsNamed = true;
        return true;
    }

    private Opened Begin(in GroupRecord record, int atLeast)
    {
        Ensure(atLeast + HeaderBytesMax);
        CountEvent();
        var happened = Open(Proto.GroupResponse.EventsFieldNumber, atLeast);
        Number(Proto.GroupEvent.PositionFieldNumber, (ulong)record.Prefix.Position);
        Number(Proto.GroupEvent.TNsFieldNumber, (ulong)record.Time);
        return happened;
    }

    private bool TakeBack(int before)
    {
        TakeBackEvent(before);
        return false;
    }

    // Caches the last serialized sender, because consecutive messages usually have the same sender.
    private byte[] Sender(in GroupRecord record)
    {
        var sender = (record.Sender, record.Pid, record.Session);
        if (sender != _sender) (_sender, _senderBytes) = (sender, new Proto.GroupMember { Node = record.Sender, Pid = record.Pid, Session = record.Session }.ToByteArray());
        return _senderBytes;
    }
}
