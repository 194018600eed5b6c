using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover.Tests;

/// <summary>One node of a <see cref="Cluster"/>: its two cores, its queue to the ring, and a keeper that does at once what it is told.</summary>
internal sealed class Machine : IReplicationEffects, IFailoverEffects
{
    private Instant _lastToken;
    private readonly Cluster _cluster;
    private readonly Queue<byte[]> _queue = new();
    private readonly Queue<Action> _commands = new();
    private readonly SortedDictionary<string, (ulong Hold, bool Runs)> _kept = new(StringComparer.Ordinal);
    private readonly Dictionary<string, bool> _exclusive = [];   // as the keeper heard it last
    private TableRecord? _disk;
    private Instant _promised;      // the lease as the keeper read it last
    private bool _isExtending;      // the node renews it

    public Machine(Cluster cluster, int id, ResourceSpec[] resources)
    {
        (_cluster, Id, Resources) = (cluster, new NodeId((ushort)id), resources);
        Start();
    }

    public NodeId Id { get; }

    /// <summary>In its file; the next start reads it.</summary>
    public ResourceSpec[] Resources { get; set; }

    /// <summary>Resources that take long to stop here: until their lease ends.</summary>
    public HashSet<string> SlowToStop { get; } = [];

    /// <summary>The keeper is frozen: what it has goes on, also when the lease ends.</summary>
    public bool HasFrozenKeeper { get; set; }

    /// <summary>What it gave to the ring last.</summary>
    public byte[] LastSaid { get; private set; } = [];

    /// <summary>Its disk takes what it is given, but never says so.</summary>
    public bool HasSilentDisk { get; set; }

    public ulong Boot { get; private set; } = 100;

    public ReplicationNode Replication { get; private set; } = null!;

    public FailoverNode Failover { get; private set; } = null!;

    public NoteTable Notes { get; private set; } = null!;

    /// <summary>Resources that fail here as soon as they are started.</summary>
    public HashSet<string> Broken { get; } = [];

    /// <summary>Resources that never come to run here.</summary>
    public HashSet<string> Slow { get; } = [];

    /// <summary>Who hears what it says.</summary>
    public Machine[] Companions { get; set; } = [];

    public View? View { get; private set; }

    /// <summary>Numbers of the operations that are in the tables, and on its disk.</summary>
    public List<ulong> Done { get; } = [];

    /// <summary>Numbers of the operations of which operators were told that they are done.</summary>
    public List<ulong> Told { get; } = [];

    /// <summary>Starts anew after a loss of power.</summary>
    public void Start(bool hasKeeper = true)
    {
        _kept.Clear();
        HasFrozenKeeper = false;
        RestartDaemon();
        if (hasKeeper && Resources.Length > 0) Failover.OnKeeper([], this);
    }

    /// <summary>The daemon is killed and started again; the keeper goes on, and has not answered the new one yet.</summary>
    public void RestartDaemon()
    {
        (_promised, _isExtending) = (LeaseEnd, false);
        Boot++;
        (Notes, Failover, View) = (new NoteTable(), new FailoverNode(Id, Resources), null);
        Replication = new ReplicationNode(new ReplicationOptions { Self = Id }, Boot, [Failover, Notes], _disk);
        Replication.Start(_cluster.Now);
        _queue.Clear();
        _commands.Clear();
    }

    /// <summary>The daemon is about to end, and the keeper gets so much time, from before all heard of it; null: without end. False: it does not, because others may not know.</summary>
    public bool Keep(TimeSpan? time)
    {
        var until = time is { } limit ? _cluster.Now + limit : Instant.Never;
        if (!Failover.GoAway(time, this)) return false;
        _cluster.Settle();
        if (Failover.IsAwayKnown) (_promised, _isExtending) = (until, false);
        return Failover.IsAwayKnown;
    }

    /// <summary>The keeper tells the node what it has.</summary>
    public void KeeperAnswers()
    {
        LetGo();
        Failover.OnKeeper([.. _kept.Select(kept => new HeldResource(Id, kept.Key, kept.Value.Hold, kept.Value.Runs) { IsExclusive = _exclusive[kept.Key] })], this);
        Settle();
    }

    /// <summary>The keeper has not answered for so long that nobody counts on it.</summary>
    public void KeeperIsGone()
    {
        Failover.OnKeeperGone(this);
        Settle();
    }

    /// <summary>Its state directory is lost.</summary>
    public void LoseDisk() => _disk = null;

    /// <summary>Until when the keeper goes on with what it has.</summary>
    private Instant LeaseEnd => _isExtending && Replication.LeaseExpiresAt != default ? Replication.LeaseExpiresAt : _promised;   // also sooner than an earlier daemon had said

    /// <summary>It runs here, whether or not anybody hears of it.</summary>
    public bool Keeps(string name) => _kept.ContainsKey(name) && _cluster.Now < LeaseEnd;

    /// <summary>Something of it is left on this machine, whatever the lease says.</summary>
    public bool HasProcess(string name) => _kept.ContainsKey(name) && (HasFrozenKeeper || Companions.Length > 0);

    public void Note(string text) => Replication.Submit(1, System.Text.Encoding.UTF8.GetBytes(text), this);

    /// <summary>Its file has another section, and is read while it runs.</summary>
    public void ReadSection(string resources)
    {
        Failover.OnFileRead(SpecLine.Parse(resources), this);
        Settle();
    }

    /// <summary>These run on it, and the cluster has not started them there.</summary>
    public void See(params string[] names)
    {
        Failover.OnSeen(names);
        Settle();
    }

    /// <summary>These probes fail on it.</summary>
    public void FailProbes(params string[] failed)
    {
        Failover.OnProbes(failed, this);
        Settle();
    }

    /// <summary>Its keeper says that something it has does not simply run.</summary>
    public void Trouble(string name, Trouble trouble, string reason)
    {
        Failover.OnTroubled(new Operation.Troubled(name, _kept[name].Hold, trouble, reason));
        Settle();
    }

    /// <summary>Something that runs here ends by itself, and does so again.</summary>
    public void Fail(string name)
    {
        Broken.Add(name);
        End(name, _kept[name].Hold, hasFailed: true, leaseEnded: false, "exit status 1");
    }

    /// <summary>Its keeper says that something it has runs.</summary>
    public void Recover(string name) => Run(name, _kept[name].Hold);

    /// <summary>Its keeper says that what a resource lacked here is back.</summary>
    public void Mend(string name)
    {
        Broken.Remove(name);
        Failover.OnPossible(name);
        Settle();
    }

    /// <summary>Its keeper is to end for good.</summary>
    public void StopKeeper()
    {
        Failover.OnKeeperLeaves(this);
        Settle();
    }

    public void Leave()
    {
        Failover.BeginToLeave(this);
        Settle();
    }

    public void Install(View view, QuorumState verdict)
    {
        LetGo();   // it may have slept
        if (!view.Transitional) View = view;
        Replication.OnView(_cluster.Now, view, verdict, _lastToken, this);
        Settle();
    }

    public void Judge(QuorumState verdict)
    {
        Replication.OnQuorumState(_cluster.Now, verdict, this);
        Settle();
    }

    /// <summary>The token came back; it was handed over at <paramref name="since"/>.</summary>
    public void Token(Instant since)
    {
        _lastToken = _cluster.Now;
        if (View is not null) Replication.OnRingConfirmed(View.Id.Ring, since + Cluster.Lease, this);
    }

    public void Tick()
    {
        LetGo();
        Replication.OnTick(_cluster.Now, this);
        Failover.OnTick(_cluster.Now, this);
        Settle();
    }

    /// <summary>The ring takes one message, and the keeper does one thing. False: there was none of either.</summary>
    public bool Step()
    {
        var hasSaid = _queue.TryDequeue(out var message);
        if (hasSaid)
        {
            _cluster.Messages++;
            _cluster.Said.Add($"{Id} says {Convert.ToHexString(message!)}");
            LastSaid = message!;
            foreach (var machine in Companions) machine.Hear(this, message!);
        }

        var hasDone = _commands.TryDequeue(out var command);
        command?.Invoke();
        return hasSaid || hasDone;
    }

    /// <summary>The ring gives it a message that others had in time.</summary>
    public void HearLate(Machine sender, byte[] message) => Hear(sender, message);

    public void SubmitSafe(ReadOnlySpan<byte> payload, LatencyHint latencyHint = LatencyHint.AnyMemberWaits) => _queue.Enqueue(payload.ToArray());

    public void Persist(TableRecord record)
    {
        _disk = TableRecord.Decode(record.Encode());
        _cluster.Said.Add($"{Id} keeps {Convert.ToHexString(record.Encode())}");
        if (!HasSilentDisk) _commands.Enqueue(() =>
        {
            Replication.OnPersisted(record, this);
            Settle();
        });
    }

    public void OperationDone(ulong number, LogPosition position)
    {
        Done.Add(number);
        Failover.OnDone(number, position, this);
    }

    public void OperationDone(ulong number) => Told.Add(number);

    public void LeaseRenewed(Instant until)
    {
    }

    public void EraBegan(ulong era)
    {
    }

    public void StateDiverged(NodeId node, LogPosition position) => throw new InvalidOperationException($"node {node} has another state at {position}");

    /// <summary>Its file has devices for all other machines.</summary>
    public void ReadDevices(PowerPlan plan)
    {
        Failover.OnPowerPlan(plan);
        Settle();
    }

    /// <summary>An operator had the devices of a machine asked from here.</summary>
    public void HearPower(int node, PowerAnswer answer)
    {
        Failover.OnPowerSaid(_cluster.Now, new NodeId((ushort)node), answer, $"it says {answer}");
        Settle();
    }

    /// <summary>A watchdog of this machine is armed, or no longer.</summary>
    public void Guard(double seconds)
    {
        Failover.OnWatchdog(TimeSpan.FromSeconds(seconds));
        Settle();
    }

    public void Power(PowerOrder order) => _commands.Enqueue(() =>
    {
        if (_cluster.Devices.Answer(this, order) is not var (answer, reason)) return;
        Failover.OnPower(_cluster.Now, order.Number, answer, reason, this);
        Settle();
    });

    public void StartResource(ResourceSpec spec, ulong hold) => _commands.Enqueue(() =>
    {
        _exclusive[spec.Name] = spec.Exclusive;
        if (_kept.TryGetValue(spec.Name, out var same) && same.Hold == hold)
        {
            _cluster.Log.Add($"{Id} hears that {spec.Name} {(spec.Exclusive ? "must never" : "may")} run twice");
            return;
        }

        _cluster.Log.Add($"{Id} starts {spec.Name}");
        if (spec.Exclusive && _cluster.Machines.Find(other => other != this && other.HasProcess(spec.Name)) is { } owner) throw new InvalidOperationException($"node {Id} starts {spec.Name}, which must never run twice, while node {owner.Id} has a process of it");
        if (_cluster.Machines.Find(other => other != this && other.Keeps(spec.Name) && (!spec.ServesBothSides || Companions.Contains(other))) is { } holder) throw new InvalidOperationException($"node {Id} starts {spec.Name} while node {holder.Id} has it");
        _kept[spec.Name] = (hold, false);
        if (Broken.Contains(spec.Name)) End(spec.Name, hold, hasFailed: true, leaseEnded: false, "exit status 1");
        else if (!Slow.Contains(spec.Name)) Run(spec.Name, hold);
    });

    public void StopResource(string name, ulong hold, TimeSpan? within) => _commands.Enqueue(() =>
    {
        _cluster.Log.Add($"{Id} stops {name}");
        if (SlowToStop.Contains(name)) return;
        End(name, hold, hasFailed: false, leaseEnded: false, "it was stopped");
    });

    public void SubmitOperation(ReadOnlySpan<byte> operation) => Replication.Submit(0, operation, this);

    public void KeeperKnown() => _isExtending = true;

    /// <summary>An operator types it here; returns its number.</summary>
    public ulong Operate(Operation operation)
    {
        var number = Replication.Submit(0, Failover.Named(operation).ToBytes(), this);
        Failover.OnWord(number);
        return number;
    }

    public void ResourcesChanged(FailoverState state)
    {
    }

    /// <summary>The keeper's own duty: what the lease does not cover ends, whatever the node says later.</summary>
    private void LetGo()
    {
        if (_cluster.Now < LeaseEnd || HasFrozenKeeper) return;
        foreach (var (name, kept) in _kept.ToArray()) End(name, kept.Hold, hasFailed: true, leaseEnded: true, "the lease is over");
    }

    private void Run(string name, ulong hold)
    {
        _kept[name] = (hold, true);
        Failover.OnStarted(name, hold, this);
        Settle();
    }

    private void End(string name, ulong hold, bool hasFailed, bool leaseEnded, string reason)
    {
        _kept.Remove(name);
        Failover.OnEnded(new Operation.Ended(name, hold, hasFailed, leaseEnded, reason), this);
        Settle();
    }

    private void Hear(Machine sender, byte[] message)
    {
        var ring = View?.Id.Ring ?? RingId.None;
        Replication.OnMessage(_cluster.Now, new Delivery(ring, Seq.None, 0, sender.Id, sender.Boot, 0, DeliveryLevel.Safe, 0), message, this);
        Settle();
    }

    private void Settle()
    {
        Failover.Settle(_cluster.Now, this);
        Replication.EndInput(this);
        if (Replication.IsStored) Failover.OnStored(this);
    }
}
