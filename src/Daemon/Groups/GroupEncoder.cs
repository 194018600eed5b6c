using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Membership.Daemon.Streams;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>Writes group events straight into the bytes of a GroupResponse or WatchGroupResponse (group.proto).</summary>
/// <remarks>One per stream: it remembers which ring the reader knows. Not thread-safe.</remarks>
/// <param name="log">Where the events come from.</param>
/// <param name="hashesOnly">Of a watch without payloads: the first bytes of their SHA-256 instead.</param>
internal sealed class GroupEncoder(GroupLog log, bool hashesOnly) : ResponseEncoder(InitialBytes)
{
    private const int InitialBytes = 4096;     // most sessions are quiet
    private const int HashBytes = 8;

    /// <summary>Payload bytes of a run: a client may keep them in one piece, and with one message the memory of all. Longer messages gain little by it.</summary>
    private const int RunBytesMax = 2048;

    /// <summary>Tag and length before each payload that follows.</summary>
    private const int FollowingBytesMax = 3;

    private readonly List<byte[]> _hashes = [];
    private int _era;
    private byte[] _ring = [];
    private (ushort Node, uint Pid, uint Session) _sender;
    private byte[] _senderBytes = [];

    /// <summary>Bytes of events (not of receipts or answers) in the response: what the client's window is measured by.</summary>
    public int EventBytes { get; private set; }

    /// <summary>The client reads runs (OpenSession.runs in group.proto): what small messages have in common is then said once. Set before the first message is sent or joined for.</summary>
    public bool WritesRuns { get; set; }

    /// <summary>Says in a response of a watch which boot of the daemon speaks; no event.</summary>
    public void Boot(ulong boot) => Boot(Proto.WatchGroupResponse.BootFieldNumber, boot);

    /// <inheritdoc/>
    public override void Clear()
    {
        base.Clear();
        EventBytes = 0;
        _hashes.Clear();
    }

    /// <summary>Ends a response of a watch without payloads.</summary>
    public void AppendHashes()
    {
        foreach (var hash in _hashes)
        {
            Ensure(HeaderBytesMax);
            Bytes(Proto.WatchGroupResponse.Sha256FieldNumber, hash);
        }
    }

    /// <summary>Adds the event a reader just found; false when it, or what belongs to it, is overwritten: then the reader has not taken it.</summary>
    public bool TryAdd(GroupReader reader, in GroupRecord record, long offset, Subscription subscription)
    {
        var isAdded = log.TryPayload(offset, record.Prefix, out var payload)
            && (record.IsMessage ? TryMessage(reader, record, offset, subscription, payload) : TryMembership(record, offset, subscription, payload));
        if (!isAdded) reader.Overtaken(offset);
        return isAdded;
    }

    /// <summary>Adds receipts, as many as there are and fit; false when there was none.</summary>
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

    /// <summary>Adds an event that stands in no order: an answer, a refusal, the end.</summary>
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

    // What turns out to be overwritten is left to the reader, which finds that out for itself.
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

    // What the log holds are the fields behind handle and group already.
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

    // Messages of one sender mostly follow each other.
    private byte[] Sender(in GroupRecord record)
    {
        var sender = (record.Sender, record.Pid, record.Session);
        if (sender != _sender) (_sender, _senderBytes) = (sender, new Proto.GroupMember { Node = record.Sender, Pid = record.Pid, Session = record.Session }.ToByteArray());
        return _senderBytes;
    }
}
