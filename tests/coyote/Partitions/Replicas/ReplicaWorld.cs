using Membership.Client;
using Membership.Client.Replicas;
using Xunit;

namespace Membership.Partitions.Replicas;

/// <summary>Real replica cores on a modelled group and a modelled checkpoint. The caller chooses every step.</summary>
internal sealed class ReplicaWorld
{
    private const int SettleTicksMax = 400;

    private readonly ReplicaHistory _history = new(Assert.Fail);
    private readonly ReplicaPolicy _policy;
    private readonly int _minimum;
    private readonly bool _isCache;
    private Checkpoint? _checkpoint;
    private int _lastId;

    public ReplicaWorld(int nodeCount, ReplicaPolicy? policy = null, int minimum = 1, bool isCache = false)
    {
        (_policy, _minimum, _isCache, Nodes) = (policy ?? new(), minimum, isCache, [.. Enumerable.Range(0, nodeCount)]);
        Replicas = [.. Nodes.Select(node => CreateReplica($"n{node}", format: 1))];
        Group = new ModelGroup(nodeCount, node => Replicas[node]);
        foreach (var node in Nodes) Group.Rejoin(node);
    }

    public int[] Nodes { get; }

    public ModelReplica[] Replicas { get; }

    public ModelGroup Group { get; }

    public HashSet<int> Frozen { get; } = [];

    /// <summary>A replica that was disposed, while other threads of its process still read.</summary>
    public ModelReplica? Stopped { get; set; }

    /// <summary>The time in milliseconds, on which only the leases of a cache depend.</summary>
    public long Now { get; set; }

    /// <summary>Whether snapshots advance only when the test calls <see cref="ModelReplica.Transfer"/>.</summary>
    public bool PausesLoads { get; set; }

    public bool RefusesSwaps { get; set; }

    public ReplicaId? IgnoresRequestsOf { get; set; }

    /// <summary>Requests on their way to the checkpoint, and answers on their way back.</summary>
    public List<Action> InTransit { get; } = [];

    public ReplicaRecord Record => ReplicaCheckpoint.Parse(_checkpoint);

    /// <summary>Kills a process and starts another. With another host name, the new one cannot prove the exit.</summary>
    public void Replace(int node, string? host = null, int format = 1, ReplicaPolicy? policy = null, bool isSupported = true)
    {
        _history.OnDeath(Replicas[node].Id);
        Replicas[node] = CreateReplica(host ?? $"n{node}", format, policy, isSupported);
        Group.Rejoin(node);
    }

    /// <summary>Stops a process cleanly and starts another. The stopped one retires or parks when that step arrives.</summary>
    public void Restart(int node)
    {
        Depart((Stopped = Replicas[node]).Stop());
        Replace(node);
    }

    /// <summary>Stops a daemon for good, and starts it again. Its replica continues under a new id.</summary>
    public void Suspend(int node)
    {
        if (Replicas[node].Core.HasCopy) Depart(Replicas[node].Suspend(new ReplicaId(-++_lastId)));
        else Replicas[node].Interrupt();
        Group.RestartDaemon(node);
    }

    public void Store(ReplicaRecord record) => _checkpoint = new Checkpoint("", record.ToBytes(), (_checkpoint?.Version ?? 0) + 1, 0);

    /// <summary>Loses all writes of the checkpoint after the given one, as <c>mbr checkpoint accept-loss</c> does.</summary>
    public void AcceptLoss(ReplicaRecord survivor)
    {
        Store(survivor);
        _checkpoint = _checkpoint! with { MayBeStale = true };   // just stored
    }

    public void ReportQuorum(int node) => Replicas[node].Feed(core => core.OnQuorum(Group.IsQuorate(node)));

    /// <summary>Sends a replica's checkpoint request. One that times out still takes effect, at any later time.</summary>
    public bool SendRequest(int node, bool timesOut = false)
    {
        var (replica, core) = (Replicas[node], Replicas[node].Core);
        if (replica.Id == IgnoresRequestsOf || !replica.Requests.TryDequeue(out var request)) return false;
        if (timesOut || !Group.IsQuorate(node)) replica.Feed(static core => core.OnCheckpointFailed());
        if (!Group.IsQuorate(node)) return true;
        InTransit.Add(() =>
        {
            var answer = Serve(replica, request, Group.SeesAllNodes(node));
            if (!timesOut) InTransit.Add(() => Deliver(answer));
        });
        return true;

        void Deliver(Action answer)
        {
            if (replica.Core == core) answer();
        }
    }

    /// <summary>Reads the checkpoint for the lease of a cache.</summary>
    public void RenewLease(int node)
    {
        if (Replicas[node] is not { Reader: { } reader, Core.IsListed: true } || !Group.IsQuorate(node)) return;
        var startedAt = Now;
        InTransit.Add(() =>
        {
            var record = Record;
            InTransit.Add(() => reader.OnLeaseRead(record, startedAt));
        });
    }

    public void Arrive(int index)
    {
        var arrive = InTransit[index];
        InTransit.RemoveAt(index);
        arrive();
    }

    /// <summary>Does everything that needs no time.</summary>
    public void Drain()
    {
        for (var (isBusy, passes) = (true, 0); isBusy; passes++)
        {
            Assert.True(passes < 10_000, "the replicas loop without letting time pass");
            isBusy = InTransit.Count > 0;
            if (isBusy) Arrive(0);
            foreach (var node in Nodes.Except(Frozen))
            {
                ReportQuorum(node);
                while (Group.OrderNext(node) || Group.DeliverNext(node) || SendRequest(node) || (!PausesLoads && Replicas[node].Transfer()))
                    isBusy = true;
                isBusy |= Replicas[node].Inbox.Count > 0;
                Replicas[node].ReadInbox(int.MaxValue);
            }
        }
    }

    public void Run(int ticks)
    {
        for (Drain(); ticks-- > 0; Drain())
        {
            Now += (long)ReplicaLimits.Tick.TotalMilliseconds;
            foreach (var node in Nodes.Except(Frozen))
            {
                Replicas[node].Feed(static core => core.OnTick());
                RenewLease(node);
            }
        }
    }

    /// <summary>Freezes a replica while the last one writes, until it is no longer listed.</summary>
    public void DropByFreezing(int node)
    {
        Frozen.Add(node);
        Replicas[^1].Write();
        Run(20);
        Assert.False(Record.Lists(Replicas[node].Id));
    }

    /// <summary>Heals everything, and checks I110: all replicas become listed, complete a write and their reads, and agree.</summary>
    public ReplicaWorld Settle()
    {
        Frozen.Clear();
        Group.Form(Nodes);
        Drain();
        var before = Array.ConvertAll(Replicas, static replica => replica.Acknowledged);
        for (var ticks = 0; !Nodes.All(IsHealthy); ticks++)
        {
            if (ticks == SettleTicksMax) Assert.Fail($"I110: no progress: {string.Join("; ", Replicas.Select(Describe))}");
            foreach (var node in Nodes.Where(node => Replicas[node].Outstanding == 0 && Replicas[node].Acknowledged == before[node]))
                Replicas[node].Write();
            Run(1);
        }

        return this;

        bool IsHealthy(int node) =>
            Replicas[node] is { Core.Phase: ReplicaPhase.Active, Outstanding: 0, Reader: null or { Waiting: 0 } } replica
            && replica.Acknowledged > before[node] && replica.Applied.SequenceEqual(Replicas[0].Applied);
    }

    private static string Describe(ModelReplica replica) =>
        $"{replica.Id.Value} is {replica.Core.Phase} in epoch {replica.Core.Followed.Epoch.Number} with {replica.Applied.Count} writes "
        + $"(sum {replica.Applied.Sum()}), and waits for {replica.Outstanding} writes and {replica.Reader?.Waiting ?? 0} reads";

    private void Depart(ModelDeparture departure) => InTransit.Add(() =>
    {
        var (withdrawal, record) = (departure.Withdrawal, Record);
        if (withdrawal.Copy is not null && !(withdrawal.IsOnline && withdrawal.MayRetire(record))) _history.LastCopies.OnParked(departure);
        else
        {
            Store(record.Without(withdrawal.Id));
            _history.LastCopies.OnRetired(departure, record);
        }
    });

    private Action Serve(ModelReplica replica, RecordRequest request, bool seesAllNodes)
    {
        var found = _checkpoint;
        if (request.Record is null) return () => replica.OnRecordRead(request, found, seesAllNodes);
        if (RefusesSwaps) return () => replica.Feed(static core => core.OnCheckpointFailed());
        if (request.ExpectedVersion != (found?.Version ?? 0)) return () => replica.Feed(static core => core.OnConflict());
        Store(request.Record);
        replica.OnStored(request);
        CheckListedReplicas(request.Record);
        return () => replica.Feed(static core => core.OnSwapped());
    }

    private void CheckListedReplicas(ReplicaRecord record)
    {
        var cores = Replicas.Select(static each => each.Core).Where(core => core.Followed.Epoch.Generation == record.Epoch.Generation);
        foreach (var listed in cores.Where(core => record.Lists(core.Self.Id)))
        {
            bool holdsAll = listed.HasCopy && listed.Counts.Held >= cores.Max(static core => core.Counts.Committed);
            Assert.True(holdsAll, "I107: a listed replica lacks a write");
        }
    }

    private ModelReplica CreateReplica(string host, int format, ReplicaPolicy? policy = null, bool isSupported = true) => new(
        new ReplicaEntry(new ReplicaId(isSupported ? -++_lastId : ++_lastId), format, _minimum, new ReplicaProcess(host, _lastId)),
        policy ?? _policy, _isCache, () => Now, report => report(_history));
}
