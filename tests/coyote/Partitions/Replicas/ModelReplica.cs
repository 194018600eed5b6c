using System.Runtime.InteropServices;
using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.Partitions.Replicas;

/// <summary>A read of the checkpoint, or a swap if it has a record.</summary>
internal sealed record RecordRequest(ReplicaRecord? Record, ulong ExpectedVersion, ReplicaRecord? Former = null)
{
    public bool Searches { get; init; }
}

/// <summary>An application process around the real <see cref="ReplicaCore"/>. Its state is the list of its applied writes.</summary>
internal sealed class ModelReplica : IReplicaEffects
{
    /// <summary>A write is the replica's number times this, plus a serial number.</summary>
    public const long WritesMax = 100_000;
    private const int ThrowingWriteInterval = 13;

    public static readonly TimeSpan ParkedAge = TimeSpan.FromHours(1);

    private readonly Action<Action<ReplicaHistory>> _report;
    private readonly ReplicaPolicy _policy;
    private readonly Func<long> _now;
    private readonly List<(OutgoingTransfer Transfer, Queue<byte[]> Chunks)> _saves = [];
    private readonly Dictionary<Member, ReplicaId> _peers = [];
    private ParkedLoad? _parkedLoad;
    private (IncomingTransfer Transfer, List<long> State)? _load;
    private (ReplicaEpoch Epoch, long End)? _leaseWait;
    private long _lastWrite;
    private long _abandonedThrough;
    private bool _hasChanged;

    /// <param name="now">The time in milliseconds, which only a cache needs.</param>
    public ModelReplica(ReplicaEntry self, ReplicaPolicy policy, bool isCache, Func<long> now, Action<Action<ReplicaHistory>> report)
    {
        (_report, _policy, _now, _lastWrite) = (report, policy, now, Math.Abs(self.Id.Value) * WritesMax);
        Reader = isCache ? new ModelReader(this, now, report) : null;
        Core = new ReplicaCore(self, policy with { Reads = Reader?.Reads }, this);
    }

    /// <summary>Null unless the state is a cache.</summary>
    public ModelReader? Reader { get; }

    public ReplicaCore Core { get; private set; }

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

    public bool IsStopped { get; private set; }

    /// <summary>The age of the oldest batch that this replica has got by catching up.</summary>
    public TimeSpan GreatestAge { get; private set; }

    public int Saves { get; private set; }

    public int Releases { get; private set; }

    public int Losses { get; private set; }

    /// <summary>Makes the next write throw in this replica alone.</summary>
    public bool IsFlaky { get; set; }

    public void Feed(Action<ReplicaCore> input)
    {
        if (IsStopped) return;
        if (_leaseWait is var (epoch, end) && _now() >= end) Core.OnLeasesExpired(epoch);
        input(Core);
        Core.Flush();
        if (_hasChanged && Core.HasCopy) _report(history => history.Observe(Id, Core.Followed.Epoch.Generation, Applied));
        _hasChanged = false;
        Reader?.CompleteReads();
    }

    public void Write()
    {
        Outstanding++;
        Feed(core => core.Writes.TryAdd(new ModelWrite(this, ++_lastWrite)));
    }

    /// <summary>The callers of all outstanding writes stop waiting.</summary>
    public void Abandon() => (_abandonedThrough, Outstanding) = (_lastWrite, 0);

    public ModelDeparture Stop()
    {
        var departure = Withdraw();
        IsStopped = true;
        Core.Stop(MembershipReason.Invalid, "disposed");
        return departure;
    }

    /// <summary>Withdraws because the daemon stops, and continues under another id without a connection.</summary>
    public ModelDeparture Suspend(ReplicaId next)
    {
        var departure = Withdraw();
        Core = Core.Renew(next);
        Requests.Clear();
        Interrupt();
        return departure;
    }

    public void OnMembersChanged(Member own, Member[] members, Member[] left) => Inbox.Enqueue(core =>
    {
        foreach (var member in left) _peers.Remove(member);
        core.OnMembersChanged(own, members, left);
    });

    public void Receive(Member sender, ReadOnlySpan<byte> payload)
    {
        var (from, message) = ReplicaMessage.Decode(payload, Id);
        Inbox.Enqueue(core =>
        {
            if (from != Id) _peers[sender] = from;
            core.OnMessage(sender, from, message);
        });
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
        Inbox.Enqueue(core =>
        {
            _peers.Clear();
            core.OnInterrupted();
        });
    }

    /// <summary>A host runs one replica at a time, and proves the exit of its earlier ones.</summary>
    /// <param name="seesAllNodes">Whether every node answers a search.</param>
    public void OnRecordRead(RecordRequest request, Checkpoint? checkpoint, bool seesAllNodes)
    {
        var (record, copies) = (ReplicaCheckpoint.Parse(checkpoint), GetLastCopies());
        var exited = record.Holders.Where(other => other.Process.Host == Core.Self.Process.Host && other.Id != Id)
            .Select(static other => other.Id).Where(other => !copies.IsDeparting(other));
        var search = request.Searches ? copies.Search(record, seesAllNodes) : null;
        Feed(core => core.OnRecordRead(record, checkpoint?.Version ?? 0, [.. exited], search));
    }

    /// <summary>Reports a swap that has succeeded, unless this replica's policy gives up the promise of I118.</summary>
    public void OnStored(RecordRequest swap)
    {
        if (Reader is null && _policy is { AbandonAfter: null, KeepsCopy: true } && swap is { Former: { } former, Record: { } record })
            _report(history => history.OnStored(former, record));
    }

    /// <summary>Saves or loads one chunk. Returns false if no transfer can advance.</summary>
    public bool Transfer()
    {
        _saves.RemoveAll(save => save.Chunks.Count == 0 || !Core.IsCurrent(save.Transfer));
        if (_saves.Find(save => Core.HasRoom(save.Transfer)) is ({ } outgoing, var chunks))
            Feed(core => core.SendChunk(outgoing, chunks.Dequeue()));
        else if (_load is var (incoming, state) && Core.IsCurrent(incoming) && incoming.Unread.Count > 0) LoadChunk(incoming, state);
        else if (_parkedLoad is { } parked && Core.IsCurrent(parked)) LoadParked(parked);
        else return false;
        return true;
    }

    void IReplicaEffects.Multicast(ReplicaMessage message) => Outbox.Enqueue(message.Encode(Id, new ReplicaEncoder()).ToArray());

    void IReplicaEffects.ReadRecord() => Requests.Enqueue(new RecordRequest(null, 0));

    void IReplicaEffects.ReadRecordAndSearch() => Requests.Enqueue(new RecordRequest(null, 0) { Searches = true });

    void IReplicaEffects.LoadParked(ParkedLoad load) => _parkedLoad = load;

    void IReplicaEffects.SwapRecord(ReplicaRecord record, ulong expectedVersion)
    {
        if (record.Epoch.Generation != Core.Known.Epoch.Generation && _policy.AbandonAfter is null)
            _report(history => history.OnGivenUp(Core.Known));
        Requests.Enqueue(new RecordRequest(record, expectedVersion, Core.Known));
    }

    bool IReplicaEffects.Apply(ReadOnlySpan<byte> command, IReplicaWrite? own)
    {
        var write = BitConverter.ToInt64(command);
        var throws = IsFlaky || write % ThrowingWriteInterval == 0;
        Applied.Add(throws ? -write : write);
        Reader?.OnApplied(write, throws, isOwn: own is not null);
        (IsFlaky, _hasChanged) = (false, true);
        if (own is null) return !throws;
        if (!command.SequenceEqual(own.Command)) throw new InvalidOperationException($"write {write} acknowledges another");
        if (!own.IsAbandoned) (Outstanding, Acknowledged) = (Outstanding - 1, Acknowledged + 1);
        return !throws;
    }

    void IReplicaEffects.Save(OutgoingTransfer transfer, int format)
    {
        var chunks = Applied.Chunk(1 + (Applied.Count / 2)).Select(static part => MemoryMarshal.AsBytes(part.AsSpan()).ToArray());
        Saves++;
        _saves.Add((transfer, new Queue<byte[]>(chunks.Append([]))));
    }

    void IReplicaEffects.Load(IncomingTransfer transfer, int format) => _load = (transfer, []);

    void IReplicaEffects.SetAge(TimeSpan age) => GreatestAge = age > GreatestAge ? age : GreatestAge;

    void IReplicaEffects.Clear() => (Applied, _hasChanged) = ([], true);

    void IReplicaEffects.Release() => (Applied, Releases) = ([], Releases + 1);

    void IReplicaEffects.AwaitLeases(ReplicaEpoch epoch) => _leaseWait = (epoch, _now() + (long)ReplicaLimits.LeaseWait.TotalMilliseconds);

    void IReplicaEffects.Diverged()
    {
    }

    void IReplicaEffects.StateLost(long generation) => Losses++;

    private LastCopies GetLastCopies()
    {
        LastCopies? copies = null;
        _report(history => copies = history.LastCopies);
        return copies!;   // A report is handled at once.
    }

    private ModelDeparture Withdraw()
    {
        var departure = new ModelDeparture(Core.Withdraw(), [.. Applied], [.. _peers.Values]);
        _report(history => history.OnDeath(departure.Withdrawal.Id));
        GetLastCopies().OnWithdrawn(departure);
        return departure;
    }

    private void LoadParked(ParkedLoad load) => Feed(core =>
    {
        var parked = GetLastCopies()[load.Owner];
        var copy = parked.Withdrawal.Copy!;   // Only a copy is parked.
        if (core.TryKeepOwnCopy(load, copy.Tail)) return;
        (Applied, _hasChanged, Loads) = ([.. parked.Applied], true, Loads + 1);
        core.OnParkedLoaded(load, copy, ParkedAge);
    });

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

        public bool IsAbandoned => write <= replica._abandonedThrough;

        public void Fail(ReplicatedWriteException failure)
        {
            if (IsAbandoned) return;
            replica.Outstanding--;
            if (failure.IsIndeterminate) return;
            replica._report(history => history.OnRefused(write));
        }
    }
}
