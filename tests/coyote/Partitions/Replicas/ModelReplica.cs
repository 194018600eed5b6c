using System.Runtime.InteropServices;
using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.Partitions.Replicas;

/// <summary>A read of the checkpoint, or a swap if it has a record.</summary>
internal sealed record RecordRequest(ReplicaRecord? Record, ulong ExpectedVersion);

/// <summary>An application process around the real <see cref="ReplicaCore"/>. Its state is the list of its applied writes.</summary>
internal sealed class ModelReplica : IReplicaEffects
{
    /// <summary>A write is the replica's id times this, plus a serial number.</summary>
    public const long WritesMax = 100_000;
    private const int ThrowingWriteInterval = 13;

    private readonly Action<Action<ReplicaHistory>> _report;
    private readonly bool _abandons;
    private readonly List<(OutgoingTransfer Transfer, Queue<byte[]> Chunks)> _saves = [];
    private (IncomingTransfer Transfer, List<long> State)? _load;
    private long _lastWrite;
    private bool _hasChanged;

    public ModelReplica(ReplicaEntry self, TimeSpan? abandonAfter, Action<Action<ReplicaHistory>> report)
    {
        (_report, _abandons, _lastWrite) = (report, abandonAfter is not null, self.Id.Value * WritesMax);
        Core = new ReplicaCore(self, abandonAfter, this);
    }

    public ReplicaCore Core { get; }

    public ReplicaId Id => Core.Self.Id;

    /// <summary>The applied writes. Those that threw are negative.</summary>
    public List<long> Applied { get; private set; } = [];

    /// <summary>The group's updates that the process has not read yet.</summary>
    public Queue<Action<ReplicaCore>> Inbox { get; } = new();

    public Queue<byte[]> Outbox { get; } = new();

    public Queue<RecordRequest> Requests { get; } = new();

    public int Outstanding { get; private set; }

    public int Acknowledged { get; private set; }

    public int Loads { get; private set; }

    public int Losses { get; private set; }

    /// <summary>Makes the next write throw in this replica alone.</summary>
    public bool IsFlaky { get; set; }

    public void Feed(Action<ReplicaCore> input)
    {
        input(Core);
        Core.Flush();
        if (_hasChanged) _report(history => history.Observe(Id, Core.Followed.Epoch.Generation, Applied));
        _hasChanged = false;
    }

    public void Write()
    {
        Outstanding++;
        Feed(core => core.Writes.TryAdd(new ModelWrite(this, ++_lastWrite)));
    }

    public void Receive(Member sender, ReadOnlySpan<byte> payload)
    {
        var (from, message) = ReplicaMessage.Decode(payload, Id);
        Inbox.Enqueue(core => core.OnMessage(sender, from, message));
    }

    public void ReadInbox(int limit) => Feed(core =>
    {
        while (limit-- > 0 && Inbox.TryDequeue(out var update)) update(core);
    });

    /// <summary>Ends the session, and with it the updates that were still on their way.</summary>
    public void Interrupt()
    {
        Inbox.Clear();
        Outbox.Clear();
        Inbox.Enqueue(static core => core.OnInterrupted());
    }

    /// <summary>A host runs one replica at a time, and proves the exit of its earlier ones.</summary>
    public void OnRecordRead(Checkpoint? checkpoint)
    {
        var record = ReplicaRecord.From(checkpoint);
        var exited = record.Replicas.Where(other => other.Process.Host == Core.Self.Process.Host && other.Id != Id);
        Feed(core => core.OnRecordRead(record, checkpoint?.Version ?? 0, [.. exited.Select(static other => other.Id)]));
    }

    /// <summary>Saves or loads one chunk. Returns false if no transfer can advance.</summary>
    public bool Transfer()
    {
        _saves.RemoveAll(save => !Core.IsCurrent(save.Transfer));
        if (_saves.Find(save => Core.HasRoom(save.Transfer)) is ({ } outgoing, var chunks))
            Feed(core => core.SendChunk(outgoing, chunks.Dequeue()));
        else if (_load is var (incoming, state) && Core.IsCurrent(incoming) && incoming.Unread.Count > 0) LoadChunk(incoming, state);
        else return false;
        return true;
    }

    void IReplicaEffects.Multicast(ReplicaMessage message) => Outbox.Enqueue(message.Encode(Id, new ReplicaEncoder()).ToArray());

    void IReplicaEffects.ReadRecord() => Requests.Enqueue(new RecordRequest(null, 0));

    void IReplicaEffects.SwapRecord(ReplicaRecord record, ulong expectedVersion)
    {
        if (record.Epoch.Generation != Core.Known.Epoch.Generation && !_abandons) _report(history => history.OnGivenUp(Core.Known));
        Requests.Enqueue(new RecordRequest(record, expectedVersion));
    }

    bool IReplicaEffects.Apply(ReadOnlySpan<byte> command, IReplicaWrite? own)
    {
        var write = BitConverter.ToInt64(command);
        var throws = IsFlaky || write % ThrowingWriteInterval == 0;
        Applied.Add(throws ? -write : write);
        (IsFlaky, _hasChanged) = (false, true);
        if (own is null) return !throws;
        if (!command.SequenceEqual(own.Command)) throw new InvalidOperationException($"write {write} acknowledges another");
        (Outstanding, Acknowledged) = (Outstanding - 1, Acknowledged + 1);
        return !throws;
    }

    void IReplicaEffects.Save(OutgoingTransfer transfer, int format)
    {
        var chunks = Applied.Chunk(1 + (Applied.Count / 2)).Select(static part => MemoryMarshal.AsBytes(part.AsSpan()).ToArray());
        _saves.Add((transfer, new Queue<byte[]>(chunks.Append([]))));
    }

    void IReplicaEffects.Load(IncomingTransfer transfer, int format) => _load = (transfer, []);

    void IReplicaEffects.StateLost(long generation) => Losses++;

    private void LoadChunk(IncomingTransfer transfer, List<long> state) => Feed(core =>
    {
        var chunk = core.ReadChunk(transfer);
        state.AddRange(MemoryMarshal.Cast<byte, long>(chunk.Span));
        if (!chunk.IsEmpty) return;
        (Applied, _hasChanged, Loads) = (state, true, Loads + 1);
        core.OnLoaded(transfer);
    });

    private sealed class ModelWrite(ModelReplica replica, long write) : IReplicaWrite
    {
        public byte[] Command => BitConverter.GetBytes(write);

        public bool IsAbandoned => false;

        public void Fail(ReplicatedWriteException failure)
        {
            replica.Outstanding--;
            if (!failure.IsIndeterminate) replica._report(history => history.OnRefused(write));
        }
    }
}
