using System.Diagnostics;

namespace Membership.Client.Replicas;

/// <summary>A message in the group of a replicated state.</summary>
/// <remarks>Properties that are not parameters are encoded last. A decoder ignores the bytes after the fields that it knows.</remarks>
internal abstract record ReplicaMessage
{
    private ReplicaMessage()
    {
    }

    // No UTF-8 text begins with the encoding of one of these.
    private enum Kind { Heartbeat = 0x80, Progress, Begin, Ask, Offer, Chunk, ChunksRead, Abort }

    /// <summary>Decodes a message. The data of a chunk is copied only for its recipient.</summary>
    public static (ReplicaId From, ReplicaMessage Message) Decode(ReadOnlySpan<byte> bytes, ReplicaId self)
    {
        var source = new ReplicaDecoder(bytes);
        var (kind, from) = ((Kind)source.Number(), ReplicaId.Decode(ref source));
        return (from, kind switch
        {
            Kind.Heartbeat => DecodeHeartbeat(ref source),
            Kind.Progress => new Progress(
                ReplicaEpoch.Decode(ref source), source.Number(), ExceptionReport.Decode(ref source),
                source.Flag() ? WriteBatch.Decode(ref source) : null),
            Kind.Begin => new Begin(LogTail.Decode(ref source).WithAppendix(ref source)),
            Kind.Ask => new Ask(source.Number(), ReplicaEpoch.Decode(ref source))
            {
                Committed = source.IsAtEnd ? null : source.Number(),
            },
            Kind.Offer => DecodeOffer(ref source),
            Kind.Chunk => DecodeChunk(ref source, self),
            Kind.ChunksRead => new ChunksRead(source.Number(), source.Number()),
            Kind.Abort => new Abort(TransferId.Decode(ref source)),
            _ => throw new InvalidDataException("a message in the group of a replicated state has an unknown kind"),
        });
    }

    public ReadOnlyMemory<byte> Encode(ReplicaId from, ReplicaEncoder target)
    {
        return (this switch
        {
            Heartbeat beat => beat.Known.Encode(beat.Sender.Encode(Start(Kind.Heartbeat)).Flag(beat.WantsAnswer))
                .Number(beat.Age.Generation).Number(beat.Age.Epoch).Number(beat.Age.Count)
                .List(beat.Gone, static (id, list) => list.Number(id.Value)).Number(beat.UsedFormatMax).Text(beat.Obstacle),
            Progress progress => EncodeProgress(progress, Start(Kind.Progress)),
            Begin begin => begin.Tail.Record.EncodeAppendix(begin.Tail.Encode(Start(Kind.Begin))),
            Ask { Committed: { } count } ask => ask.Epoch.Encode(Start(Kind.Ask).Number(ask.Number)).Number(count),
            Ask ask => ask.Epoch.Encode(Start(Kind.Ask).Number(ask.Number)),
            Offer offer => EncodeOffer(offer, Start(Kind.Offer)),
            Chunk chunk => chunk.Transfer.Encode(Start(Kind.Chunk)).Number(chunk.Index).Bytes(chunk.Data.Span),
            ChunksRead read => Start(Kind.ChunksRead).Number(read.Number).Number(read.Count),
            Abort abort => abort.Transfer.Encode(Start(Kind.Abort)),
            _ => throw new UnreachableException(),
        }).Written;

        ReplicaEncoder Start(Kind kind) => target.Clear().Number((long)kind).Number(from.Value);
    }

    private static ReplicaEncoder EncodeProgress(Progress progress, ReplicaEncoder target)
    {
        progress.Exceptions.Encode(progress.Epoch.Encode(target).Number(progress.Count)).Flag(progress.Writes is not null);
        return progress.Writes?.Encode(target) ?? target;
    }

    private static ReplicaEncoder EncodeOffer(Offer offer, ReplicaEncoder target)
    {
        offer.Exceptions.Encode(offer.Tail.Encode(offer.Transfer.Encode(target)));
        return offer.Tail.Record.EncodeAppendix(target).Flag(offer.IsFromLog).Flag(offer.IsEstablished).Text(offer.StateType);
    }

    private static Heartbeat DecodeHeartbeat(ref ReplicaDecoder source)
    {
        var beat = new Heartbeat(
            ReplicaEntry.Decode(ref source), source.Flag(), ReplicaEpoch.Decode(ref source),
            (source.Number(), source.Number(), source.Number()), source.List(ReplicaId.Decode));

        // The heartbeat of an unsupported replica ends here. It must be understood, or that replica's copy could be given up (R12).
        return source.IsAtEnd ? beat : beat with { UsedFormatMax = (int)source.Number(), Obstacle = source.Text() };
    }

    private static Offer DecodeOffer(ref ReplicaDecoder source)
    {
        var (id, tail, exceptions) = (TransferId.Decode(ref source), LogTail.Decode(ref source), ExceptionReport.Decode(ref source));
        return new Offer(id, tail.WithAppendix(ref source), exceptions)
        {
            IsFromLog = source.Flag(),
            IsEstablished = source.Flag(),
            StateType = source.Text(),
        };
    }

    private static Chunk DecodeChunk(ref ReplicaDecoder source, ReplicaId self)
    {
        var transfer = TransferId.Decode(ref source);
        return new Chunk(transfer, source.Number(), transfer.Newcomer == self ? PayloadBuffers.Copy(source.Bytes()) : []);
    }

    /// <summary>Introduces a replica, and shows that it runs.</summary>
    /// <param name="Known">The epoch of the latest record that the sender knows.</param>
    /// <param name="Age">Orders the copies of the state: the highest is the newest.</param>
    /// <param name="Gone">The replicas of that record whose exit the sender has proved, or which it has abandoned.</param>
    public sealed record Heartbeat(
        ReplicaEntry Sender, bool WantsAnswer, ReplicaEpoch Known, (long Generation, long Epoch, long Count) Age, ReplicaId[] Gone)
        : ReplicaMessage
    {
        /// <summary>The highest format to which the sender lets the state rise.</summary>
        public int UsedFormatMax { get; init; } = Sender.Format;

        /// <summary>Why the sender's last transfer failed, for <c>mbr state</c>. Empty if none did.</summary>
        public string Obstacle { get; init; } = "";
    }

    /// <summary>Confirms that the sender holds so many batches, and may add one.</summary>
    public sealed record Progress(ReplicaEpoch Epoch, long Count, ExceptionReport Exceptions, WriteBatch? Writes) : ReplicaMessage;

    /// <summary>Starts the epoch that the sender has stored in the checkpoint.</summary>
    public sealed record Begin(LogTail Tail) : ReplicaMessage;

    /// <summary>Requests the state as of this message.</summary>
    public sealed record Ask(long Number, ReplicaEpoch Epoch) : ReplicaMessage
    {
        /// <summary>The committed batches of the sender's copy, if it has a sound one of this generation.</summary>
        public long? Committed { get; init; }
    }

    /// <summary>Precedes the chunks of a transfer.</summary>
    public sealed record Offer(TransferId Transfer, LogTail Tail, ExceptionReport Exceptions) : ReplicaMessage
    {
        /// <summary>Whether the chunks hold the batches that the newcomer has missed, instead of a snapshot.</summary>
        public bool IsFromLog { get; init; }

        /// <summary>Whether all listed replicas have begun the offered epoch.</summary>
        public bool IsEstablished { get; init; }

        /// <summary>The name of the class that has saved the snapshot.</summary>
        public string StateType { get; init; } = "";
    }

    /// <summary>A part of a transfer. An empty one is the last.</summary>
    public sealed record Chunk(TransferId Transfer, long Index, ReadOnlyMemory<byte> Data) : ReplicaMessage;

    /// <summary>Opens the window of the sender's transfer.</summary>
    public sealed record ChunksRead(long Number, long Count) : ReplicaMessage;

    /// <summary>The donor or the newcomer gives up a transfer.</summary>
    public sealed record Abort(TransferId Transfer) : ReplicaMessage;
}
