using System.Threading.Channels;
using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.KeeperContract;

namespace Membership.Daemon.Resources;

/// <summary>Distributes the ring thread's resource output: states to the API services, and commands and the lease to the keeper. Never blocks the ring thread.</summary>
internal sealed class ResourceFeed : IDisposable
{
    /// <summary>The capacity of the keeper's command queue, far above the number of resources. On overflow the daemon reconnects to the keeper and resynchronizes the full state.</summary>
    private const int OrdersMax = 4096;

    private readonly LeasePage? _lease;
    private long _until;       // the lease expiry; this field and the next are used only on the ring thread
    private bool _isExtending;
    private bool _hasTakenWords;
    private bool _isKept;
    private bool _keeperAnswers;
    private long _keeperSpoke;
    private ulong _announcedIn;   // the era of the last announcement; used only on the ring thread
    private Channel<KeeperCommand> _orders = NewChannel();

    /// <param name="lease">The shared lease page that the keeper reads, or null if this node has no keeper.</param>
    /// <param name="consumers">Does the keeper's job for resources that client applications serve. Null if this node cannot host them.</param>
    /// <param name="words">Stores confirm-down commands for the next daemon run. If null, operators must confirm again after a restart.</param>
    public ResourceFeed(LeasePage? lease, ConsumerHost? consumers = null, KeptWords? words = null) => (_lease, Consumers, Words) = (lease, consumers, words);

    /// <summary>The store of the nodes that operators have confirmed down.</summary>
    public KeptWords? Words { get; private set; }

    /// <summary>Receives the commands for resources of type consumer. If null, those commands go to the keeper, which rejects them.</summary>
    public ConsumerHost? Consumers { get; }

    /// <summary>The most recent resource states.</summary>
    public ResourceHistory States { get; } = new();

    /// <summary>Runs this host's health probes through the keeper.</summary>
    public KeeperProbes Probes { get; } = new(TimeProvider.System);

    /// <summary>Queries and operates other nodes' fence devices through the keeper.</summary>
    public KeeperPower Power { get; } = new(TimeProvider.System);

    /// <summary>The queue of fencing tasks that the node has issued.</summary>
    public PowerErrands Errands { get; } = new();

    /// <summary>Tracks the callers that are waiting for an operation to take effect.</summary>
    public PendingChanges Operations { get; } = new();

    /// <summary>Whether the local keeper is responding, or null if this node has no keeper.</summary>
    public bool? KeeperAnswers => _lease is null ? null : Volatile.Read(ref _keeperAnswers);

    /// <summary>The version that the local keeper reported, or null if it is too old to report one or has not responded yet.</summary>
    public string? KeeperVersion { get; private set; }

    /// <summary>The conflicts with resources on this host that the keeper found in its last scan. The list is replaced, never modified.</summary>
    public IReadOnlyList<SeenRemark> Remarks { get; set; } = [];

    /// <summary>The keeper's latest watchdog status, or null if it has reported none or is disconnected. The value is replaced, never modified.</summary>
    public KeeperEvent.Guarded? Guarded { get; set; }

    /// <summary>Records whether the keeper is responding, and its version.</summary>
    public void TellKeeper(bool answers, string? version = null)
    {
        KeeperVersion = version;
        if (!answers) Guarded = null;
        Volatile.Write(ref _keeperAnswers, answers);
    }

    /// <summary>The time since the keeper's last message, or null if it is not connected. A scan is requested every ten seconds, so a longer silence reveals a frozen keeper.</summary>
    public TimeSpan? KeeperSilence => Volatile.Read(ref _keeperAnswers) ? TimeProvider.System.GetElapsedTime(Volatile.Read(ref _keeperSpoke)) : null;

    /// <summary>Records that a message from the keeper has just arrived.</summary>
    public void KeeperSpoke() => Volatile.Write(ref _keeperSpoke, TimeProvider.System.GetTimestamp());

    /// <summary>Replaces the command queue with an empty one and returns its reader. Call this for each new connection, before the ring thread learns of the connection.</summary>
    public ChannelReader<KeeperCommand> TakeOrders()
    {
        var next = NewChannel();
        Interlocked.Exchange(ref _orders, next).Writer.TryComplete();
        return next.Reader;
    }

    /// <summary>Records the time until which this node may hold its resources, in CLOCK_MONOTONIC nanoseconds. Called on the ring thread.</summary>
    public void LeaseRenewed(long until)
    {
        _until = until;
        if (_isExtending && !_isKept) _lease?.Write(until);
    }

    /// <summary>Starts passing lease renewals to the keeper. Called on the ring thread once all members know which resources the keeper and local clients hold.</summary>
    /// <remarks>Until then, the previous daemon's lease is left to run out. A resource that the other members do not know of may be assigned to another node, so it must stop here.</remarks>
    public void Extend()
    {
        if (_isExtending || _isKept) return;
        if (_until > 0) _lease?.Write(_until);
        _isExtending = true;
        Consumers?.Adopt();
    }

    /// <summary>Returns the previous daemon's confirm-down entries, but only on the first call and only if its lease is still valid. Called on the ring thread.</summary>
    public IReadOnlyList<Absence> TakeEarlierWords()
    {
        var isFirst = !_hasTakenWords;
        _hasTakenWords = true;
        return isFirst && _lease?.Read() > LeasePage.Now ? Words?.Earlier ?? [] : [];
    }

    /// <summary>Waits until all local resources have stopped, except those that an operator put on hold.</summary>
    public async Task GivenBackAsync(RingHost host, CancellationToken cancellationToken)
    {
        for (var revision = States.LastRevision; !await host.QueryAsync(static ring => ring.Node.HasGivenBack, cancellationToken); revision = States.LastRevision)
            await States.WaitAsync(revision, cancellationToken);
    }

    /// <summary>Writes a final lease, so that the keeper's resources keep running after this daemon exits. Later renewals are ignored. Called on the ring thread.</summary>
    /// <param name="until">The expiry of the final lease, in CLOCK_MONOTONIC nanoseconds.</param>
    /// <param name="mayOthersAct">True if a node that was confirmed down could be powered on and gain quorum through a witness before the next daemon starts. The confirmations are then discarded, and the operator must confirm again.</param>
    public void Keep(long until, bool mayOthersAct)
    {
        if (mayOthersAct)
        {
            Words?.Keep([]);
            Words?.Dispose();
            Words = null;
        }

        _isKept = true;
        _lease?.Write(until);
    }

    /// <summary>Queues a command to start a resource. Called on the ring thread.</summary>
    public void Start(ResourceSpec spec, ulong hold) => Order(new KeeperCommand.Start(spec.Name, hold, spec.Type, spec.Settings, (long)spec.StopTimeout.TotalMilliseconds, Breaks, spec.Exclusive));

    /// <summary>The lapse count of the lease under which a command is issued. An expired lease adds one, because the page counts that lapse only at the next renewal.</summary>
    private long? Breaks => _lease is { } page ? page.Breaks + (LeasePage.Now >= page.Read() ? 1 : 0) : null;

    /// <summary>Queues a command to stop a resource. Called on the ring thread.</summary>
    public void Stop(string name, ulong hold, TimeSpan? within) => Order(new KeeperCommand.Stop(name, hold, (long?)within?.TotalMilliseconds));

    /// <summary>Queues a fencing task. A status query needs no lease, so even a node that may not fence can send one. Called on the ring thread.</summary>
    public void Switch(PowerOrder order) => Errands.Give(order, order.Deed == PowerDeed.Ask ? null : Breaks);

    /// <summary>Asks the keeper to announce this node's virtual IPs once in each new era. Called on the ring thread, after the commands that follow from the state were queued.</summary>
    /// <remarks>A node that was outside the previous view may have announced the same addresses, so network clients may still be sending to that node.</remarks>
    public void Know(FailoverState state)
    {
        if (_lease is null || !state.IsPrimary || state.Place.Era == _announcedIn) return;
        _announcedIn = state.Place.Era;
        Order(new KeeperCommand.Announce());
    }

    public void Dispose()
    {
        _lease?.Dispose();
        Words?.Dispose();
        Probes.Dispose();
    }

    private void Order(KeeperCommand order)
    {
        if (Consumers?.Take(order) == true) return;
        var orders = Volatile.Read(ref _orders).Writer;
        if (!orders.TryWrite(order)) orders.TryComplete();
    }

    private static Channel<KeeperCommand> NewChannel() =>
        Channel.CreateBounded<KeeperCommand>(new BoundedChannelOptions(OrdersMax) { SingleReader = true, SingleWriter = true });
}
