using Membership.Checkpoints;
using Membership.Client;
using Membership.Client.Replicas;
using Membership.Cpg;
using Membership.Partitions.Actors;
using Membership.Partitions.Monitors;
using Membership.Partitions.Replicas;
using Membership.Totem;

namespace Membership.Partitions.Hosting;

/// <summary>Connects a replica to its node's real groups and checkpoints. Its process outlasts a crash of the daemon.</summary>
internal sealed class ReplicaClient(NodeActor host)
{
    public const string Name = "@state/test";
    private const int IdsPerHost = 100;

    /// <summary>A few batches, so that some replicas catch up from the log, and others need a snapshot.</summary>
    private const int HistoryBytes = 600;

    private readonly Queue<Action<ModelReplica>> _answers = new();
    private ModelReplica? _replica;
    private ModelDeparture? _departure;
    private RecordRequest? _request;
    private Instant _renewAt;
    private GroupMember? _self;
    private uint _slot;
    private uint _lastSession = 1000;   // above those of the other clients
    private int _processCount;
    private int _earlierWrites;
    private int _faultCount;
    private int _readsUntilStop;
    private bool _isSuspended;
    private bool _isHealed;
    private bool _isJoined;
    private Instant _tickAt;
    private Instant _frozenUntil;

    /// <summary>Whether the replica is listed and has had a write acknowledged since its start or the healing.</summary>
    public bool IsWriting => _replica is { Core.Phase: ReplicaPhase.Active } && _replica.Acknowledged > _earlierWrites;

    public Instant Deadline => _tickAt < _frozenUntil ? _frozenUntil : _tickAt;

    private long Milliseconds => (long)(host.Now - default(Instant)).TotalMilliseconds;

    public void Kill()
    {
        if (_replica is { } dead) Report(history => history.OnDeath(dead.Id));
        (_replica, _request, _earlierWrites) = (null, null, 0);
        _answers.Clear();
        Park();
    }

    public void Disconnect()
    {
        if (_request is not null) _answers.Enqueue(static replica => replica.Feed(static core => core.OnCheckpointFailed()));
        (_self, _isJoined, _request) = (null, false, null);
        _replica?.Interrupt();
        Park();
    }

    public void OnChange(GroupChange change)
    {
        if (_self is not { } self || !change.Members.Contains(self)) return;
        _isJoined = true;
        Member[] members = [.. change.Members.Select(ToMember)], left = [.. change.Left.Select(ToMember)];
        _replica?.OnMembersChanged(ToMember(self), members, left);
    }

    public void OnMessage(GroupMember sender, ReadOnlySpan<byte> payload)
    {
        if (_isJoined) _replica?.Receive(ToMember(sender), payload);
    }

    public void OnSendFailed() => _replica?.Inbox.Enqueue(static core => core.OnSendFailed());

    /// <summary>Runs the process. When a fault strikes the cluster, the process writes, and may suffer one of its own.</summary>
    public void Step(NodeDriver daemon, bool isFault)
    {
        if (isFault && !host.IsHealed) ChooseFault(daemon);
        var replica = _replica ??= CreateReplica();
        if (host.IsHealed && !_isHealed) (_isHealed, _earlierWrites, _frozenUntil) = (true, replica.Acknowledged, host.Now);
        for (var key = 0; key < ModelReader.Keys && replica.Reader is { Waiting: < 2 * ModelReader.Keys }; key++) replica.Reader.Read(key);
        if (host.Now < _frozenUntil) return;
        if (_self is null) Join(daemon);

        var before = (replica.Core.Phase, replica.Core.Followed.Epoch.Number);
        if (isFault) replica.Write();
        if (_tickAt <= host.Now)
        {
            _tickAt = host.Now + ReplicaLimits.Tick;
            replica.Feed(core => core.OnQuorum(daemon.Node.Quorum.IsQuorate));
            replica.Feed(static core => core.OnTick());
            if (replica.Outstanding < 3 && host.Choose(true, false, false)) replica.Write();
        }

        if (replica is { Reader: { } reader, Core.IsListed: true } && _renewAt <= host.Now) RenewLease(daemon, reader);
        var hasNews = replica.Inbox.Count > 0;
        while (Exchange(daemon, replica)) continue;
        if ((replica.Core.Phase, replica.Core.Followed.Epoch.Number) is var after && after != before)
            host.Log($"has replica {replica.Id.Value} {after.Phase} in epoch {after.Number} with {replica.Applied.Count} writes");
        if (hasNews && !host.IsHealed && _readsUntilStop > 0 && --_readsUntilStop == 0) Suffer(daemon, "stops");
    }

    private static Member ToMember(GroupMember member) => new(member.Node.Value, member.Pid, member.Session);

    private ReplicaId CreateId() => new(-(((host.Host + 1) * IdsPerHost) + ++_processCount));

    private ModelReplica CreateReplica() => new(
        new ReplicaEntry(CreateId(), 1, 1, new(host.Name, 0)),
        new ReplicaPolicy { HistoryBytes = HistoryBytes }, host.Topology.HasCaches, () => Milliseconds, Report);

    private void RenewLease(NodeDriver daemon, ModelReader reader)
    {
        var startedAt = Milliseconds;
        _renewAt = host.Now + (ReplicaLimits.ReadLease / 3);
        daemon.Node.RequestCheckpoint(host.Now, new CheckpointRequest(CheckpointAction.Get, Name), OnResult, daemon);

        void OnResult(CheckpointResult result)
        {
            if (result is { Outcome: CheckpointOutcome.Done, Entries: [var entry] })
                _answers.Enqueue(_ => reader.OnLeaseRead(ReplicaRecord.Parse(entry.Value, entry.MayBeStale), startedAt));
        }
    }

    private void Report(Action<ReplicaHistory> report) => host.Notify<ReplicaMonitor>(new ReplicaMonitor.Reported(report));

    private void ChooseFault(NodeDriver daemon)
    {
        _readsUntilStop = 0;
        if (host.Topology.HasCleanStops && ++_faultCount % 2 == 0) JoinDeployment();
        else if ((host.Topology.HasCleanStops
            ? host.Choose(null, null, null, "freezes", "disconnects", "kills", "stops", "suspends", "suspends")
            : host.Choose(null, null, null, null, null, "freezes", "freezes", "disconnects", "kills", "spoils")) is { } fault)
            Suffer(daemon, fault);
    }

    /// <summary>All processes stop within a few messages, amid their writes. One that was suspended returns with its old copy.</summary>
    private void JoinDeployment()
    {
        if (_isSuspended) (_isSuspended, _frozenUntil) = (false, host.Now + TimeSpan.FromMilliseconds(host.Choose(100, 300)));
        else _readsUntilStop = host.Choose(1, 2, 3, 4);
    }

    private void Suffer(NodeDriver daemon, string fault)
    {
        host.Log($"{fault} its replica");
        _replica?.IsFlaky = fault == "spoils";
        if (fault == "spoils") return;
        _frozenUntil = host.Now + TimeSpan.FromMilliseconds(host.Choose(0, 300, 1500, 4000));
        _isSuspended = fault == "suspends" && host.Choose(true, true, false);
        if (_isSuspended) _frozenUntil = Instant.Never;
        if (fault == "freezes") return;
        if (_self is { } self) daemon.Node.EndSession(host.Now, self.Session, daemon);
        Disconnect();
        var departure = fault == "stops" ? _replica?.Stop()
            : fault == "suspends" && _replica is { Core.HasCopy: true } ? _replica.Suspend(CreateId())
            : null;
        if (fault is "kills" or "stops") Kill();
        if (departure is null) return;
        _answers.Clear();
        Retire(daemon, _departure = departure);
    }

    /// <summary>Retires a withdrawn replica if it may. After any other outcome, it parks.</summary>
    private void Retire(NodeDriver daemon, ModelDeparture departure)
    {
        var (withdrawal, record) = (departure.Withdrawal, ReplicaRecord.None);
        if (withdrawal.IsOnline) daemon.Node.RequestCheckpoint(host.Now, new CheckpointRequest(CheckpointAction.Get, Name), OnRead, daemon);
        else Park();

        void OnRead(CheckpointResult result) => _answers.Enqueue(_ =>
        {
            if (_departure != departure) return;
            if (result is { Outcome: CheckpointOutcome.Done, Entries: [var entry] }
                && withdrawal.MayRetire(record = ReplicaRecord.Parse(entry.Value, entry.MayBeStale)))
            {
                var put = new CheckpointRequest(CheckpointAction.Put, Name)
                {
                    Value = record.Without(withdrawal.Id).ToBytes(),
                    ExpectedVersion = entry.Version,
                };
                daemon.Node.RequestCheckpoint(host.Now, put, OnWritten, daemon);
            }
            else Park();
        });

        void OnWritten(CheckpointResult result)
        {
            if (result.Outcome == CheckpointOutcome.Done) Report(history => history.LastCopies.OnRetired(departure, record));
            if (_departure == departure) Park();
        }
    }

    private void Park()
    {
        if (_departure is { } departure) Report(history => history.LastCopies.OnParked(departure));
        _departure = null;
    }

    private void Join(NodeDriver daemon)
    {
        _self = new GroupMember(Topology.IdOf(host.Host), daemon.Incarnation, ++_lastSession);
        _slot = daemon.Node.JoinGroup(host.Now, _lastSession, daemon.Incarnation, Name, daemon).Slot;
    }

    private bool Exchange(NodeDriver daemon, ModelReplica replica)
    {
        if (_isJoined && replica.Outbox.TryDequeue(out var payload))
        {
            var sent = daemon.Node.SendToGroup(host.Now, _slot, payload, DeliveryLevel.Agreed, daemon);
            if (sent.Status != GroupRequestStatus.Accepted) OnSendFailed();
            daemon.Node.OnSubmitted(host.Now, daemon);
        }
        else if (replica.Inbox.Count > 0) replica.ReadInbox(int.MaxValue);
        else if (_answers.TryDequeue(out var answer)) answer(replica);
        else if (replica.Requests.TryDequeue(out var request)) Request(daemon, request);
        else return replica.Transfer();
        return true;
    }

    private void Request(NodeDriver daemon, RecordRequest request)
    {
        _request = request;
        var call = request.Record is { } record
            ? new CheckpointRequest(CheckpointAction.Put, Name)
            {
                Value = record.ToBytes(),
                ExpectedVersion = request.ExpectedVersion,
            }
            : new CheckpointRequest(CheckpointAction.Get, Name);
        daemon.Node.RequestCheckpoint(host.Now, call, OnResult, daemon);

        void OnResult(CheckpointResult result)
        {
            if (!ReferenceEquals(_request, request)) return;
            _request = null;
            var seesAllNodes = daemon.Node.View?.Members.Count == host.Topology.NodeCount;
            if (result.Outcome == CheckpointOutcome.Done) _replica?.OnStored(request);
            _answers.Enqueue(result.Outcome switch
            {
                CheckpointOutcome.Done when request.Record is null => replica => replica.OnRecordRead(
                    request, result.Entries is [var entry] ? new Checkpoint(Name, entry.Value, entry.Version, 0) : null, seesAllNodes),
                CheckpointOutcome.Done => static replica => replica.Feed(static core => core.OnSwapped()),
                CheckpointOutcome.Conflict => static replica => replica.Feed(static core => core.OnConflict()),
                _ => static replica => replica.Feed(static core => core.OnCheckpointFailed()),
            });
        }
    }
}
