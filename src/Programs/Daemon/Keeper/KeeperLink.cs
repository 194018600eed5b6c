using System.Threading.Channels;
using Membership.Daemon.Resources.Consumers;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>
/// Distributes the ring thread's resource output: states to the API services, and commands and the lease to the keeper. Never blocks the
/// ring thread.
/// </summary>
internal sealed class ResourceOutputRouter : IKeeperLink, IDisposable
{
    /// <summary>
    /// The capacity of the keeper's command queue, far above the number of resources. On overflow the daemon reconnects to the keeper and
    /// resynchronizes the full state.
    /// </summary>
    private const int CommandQueueCapacity = 4096;

    private volatile LeasePage? _lease;
    private long _leaseExpiry;       // the lease expiry; this field and the next are used only on the ring thread
    private bool _isExtendingLease;
    private bool _hasTakenConfirmations;
    private bool _isLeaseFinal;
    private bool _isKeeperResponding;
    private ulong _lastAnnouncedEra;   // the era of the last announcement; used only on the ring thread
    private Channel<KeeperCommand> _commands = CreateCommandQueue();

    /// <param name="lease">The shared lease page that the keeper reads, or null if this node has no keeper.</param>
    /// <param name="consumers">
    /// Does the keeper's job for resources that client applications serve. Null if this node cannot host them.
    /// </param>
    /// <param name="confirmedDown">
    /// Stores confirm-down commands for the next daemon run. If null, operators must confirm again after a restart.
    /// </param>
    public ResourceOutputRouter(LeasePage? lease, ConsumerResourceRunner? consumers = null, ConfirmedDownStore? confirmedDown = null) =>
        (_lease, Consumers, ConfirmedDownStore) = (lease, consumers, confirmedDown);

    /// <summary>The store of the nodes that operators have confirmed down.</summary>
    public ConfirmedDownStore? ConfirmedDownStore { get; private set; }

    /// <summary>
    /// Receives the commands for resources of type consumer. If null, those commands go to the keeper, which rejects them.
    /// </summary>
    public ConsumerResourceRunner? Consumers { get; private set; }

    /// <summary>The most recent resource states.</summary>
    public ResourceHistory StateHistory { get; } = new();

    /// <summary>Runs this host's health probes through the keeper.</summary>
    public KeeperProbeClient ProbeClient { get; } = new(TimeProvider.System);

    /// <summary>Runs activity probes through the connected keeper; null while there is none. Used only on the ring thread.</summary>
    public KeeperScanClient? ScanClient { get; private set; }

    /// <summary>Queries and operates other nodes' fence devices through the keeper.</summary>
    public KeeperFencingClient FencingClient { get; } = new(TimeProvider.System);

    /// <summary>The queue of fencing tasks that the node has issued.</summary>
    public FenceTaskQueue FenceTasks { get; } = new();

    /// <summary>Tracks the callers that are waiting for an operation to take effect.</summary>
    public PendingChanges PendingOperations { get; } = new();

    /// <summary>Whether the daemon has opened a keeper's directory.</summary>
    public bool HasKeeper => _lease is not null;

    /// <summary>Whether the local keeper is responding, or null if this node has no keeper.</summary>
    public bool? IsKeeperResponding => _lease is null ? null : Volatile.Read(ref _isKeeperResponding);

    /// <summary>The version that the local keeper reported, or null if it is not responding.</summary>
    public string? KeeperVersion { get; private set; }

    /// <summary>
    /// The conflicts with resources on this host that the keeper found in its last scan. The list is replaced, never modified.
    /// </summary>
    public IReadOnlyList<ScanWarning> ScanWarnings { get; set; } = [];

    /// <summary>
    /// The keeper's latest watchdog status, or null if it has reported none or is disconnected. The value is replaced, never modified.
    /// </summary>
    public KeeperEvent.WatchdogStatus? WatchdogStatus { get; set; }

    /// <summary>Takes the files of a keeper that the daemon did not need at its start. Called on the ring thread.</summary>
    public void AttachKeeper(KeeperFiles files)
    {
        // A node that an earlier daemon recorded as down may have been a member since, while no store was open to record that.
        _hasTakenConfirmations = true;
        (Consumers, ConfirmedDownStore, _lease) = (files.Consumers, files.ConfirmedDown, files.Lease);
    }

    /// <summary>Records whether the keeper is responding, and its version.</summary>
    public void SetKeeperStatus(bool isResponding, string? version = null)
    {
        KeeperVersion = version;
        if (!isResponding) WatchdogStatus = null;
        Volatile.Write(ref _isKeeperResponding, isResponding);
    }

    /// <summary>The connected keeper has failed the handshake, because it is too old.</summary>
    public bool IsKeeperRefused
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The keeper is connected but does not answer pings (see <see cref="KeeperHeartbeat"/>).</summary>
    public bool IsKeeperFrozen
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>
    /// Replaces the command queue with an empty one and returns its reader. Call this for each new connection, before the ring thread
    /// learns of the connection.
    /// </summary>
    public ChannelReader<KeeperCommand> ResetCommandQueue()
    {
        var next = CreateCommandQueue();
        Interlocked.Exchange(ref _commands, next).Writer.TryComplete();
        return next.Reader;
    }

    /// <summary>Enables probes through a newly connected keeper. Called on the ring thread.</summary>
    public KeeperScanClient OnKeeperConnected() => ScanClient = new KeeperScanClient(EnqueueCommand);

    public void RunActivityProbe(ActivityProbe probe) => ScanClient?.Request(probe);

    /// <summary>Forgets the connection's probe in flight. Called on the ring thread, before the command queue is replaced.</summary>
    public void OnKeeperLost() => ScanClient = null;

    /// <summary>
    /// Records the time until which this node may hold its resources, in CLOCK_MONOTONIC nanoseconds. Called on the ring thread.
    /// </summary>
    public void RecordLeaseRenewal(long until)
    {
        _leaseExpiry = until;
        if (_isExtendingLease && !_isLeaseFinal) _lease?.WriteDeadline(until);
    }

    /// <summary>
    /// Starts passing lease renewals to the keeper. Called on the ring thread once all members know which resources the keeper and local
    /// clients hold.
    /// </summary>
    /// <remarks>
    /// Until then, the previous daemon's lease is left to run out. A resource that the other members do not know of may be assigned to
    /// another node, so it must stop here.
    /// </remarks>
    public void KeeperKnown()
    {
        if (_isExtendingLease || _isLeaseFinal) return;
        if (_leaseExpiry > 0) _lease?.WriteDeadline(_leaseExpiry);
        _isExtendingLease = true;
        Consumers?.AdoptRecoveredResources();
    }

    /// <summary>
    /// Returns the previous daemon's confirm-down entries, but only on the first call and only if its lease is still valid. Called on the
    /// ring thread.
    /// </summary>
    public IReadOnlyList<Absence> TakeRecoveredConfirmations()
    {
        var isFirst = !_hasTakenConfirmations;
        _hasTakenConfirmations = true;
        return isFirst && _lease?.ReadDeadline() > LeasePage.MonotonicNowNs ? ConfirmedDownStore?.RecoveredConfirmations ?? [] : [];
    }

    /// <summary>Waits until all local resources have stopped, except those that an operator put on hold.</summary>
    public async Task WaitUntilResourcesStoppedAsync(RingHost host, CancellationToken cancellationToken)
    {
        for (var revision = StateHistory.LastRevision;
            !await host.QueryAsync(static ring => ring.Node.HasReleasedResources, cancellationToken); revision = StateHistory.LastRevision)
            await StateHistory.WaitForNewerRevisionAsync(revision, cancellationToken);
    }

    /// <summary>
    /// Writes a final lease, so that the keeper's resources keep running after this daemon exits. Later renewals are ignored. Called on the
    /// ring thread.
    /// </summary>
    /// <param name="until">The expiry of the final lease, in CLOCK_MONOTONIC nanoseconds.</param>
    /// <param name="mayOthersAct">
    /// True if a node that was confirmed down could be powered on and gain quorum through a witness before the next daemon starts. The
    /// confirmations are then discarded, and the operator must confirm again.
    /// </param>
    public void WriteFinalLease(long until, bool mayOthersAct)
    {
        if (mayOthersAct)
        {
            ConfirmedDownStore?.Save([]);
            ConfirmedDownStore?.Dispose();
            ConfirmedDownStore = null;
        }

        _isLeaseFinal = true;
        _lease?.WriteDeadline(until);
    }

    /// <summary>Queues a command of the node, under the present lease. Called on the ring thread.</summary>
    public void Send(KeeperCommand command) => EnqueueCommand(
        _lease is { } page ? command.BindToLease(page.ExpiryCount, LeasePage.MonotonicNowNs >= page.ReadDeadline()) : command);

    /// <summary>
    /// The expiry count of the lease under which a command is issued. An expired lease adds one, because the page counts that expiry only
    /// at the next renewal.
    /// </summary>
    private long? LeaseExpiryCount =>
        _lease is { } page ? page.ExpiryCount + (LeasePage.MonotonicNowNs >= page.ReadDeadline() ? 1 : 0) : null;

    /// <summary>Returns the name of a node in the active configuration.</summary>
    public Func<NodeId, string> GetNodeName { get; set; } = static node => $"{node}";

    /// <summary>Queues an order for a local copy of a resource with roles. Called on the ring thread.</summary>
    public void OrderCopy(string name, ulong hold, ulong number, CopyOrder order) =>
        EnqueueCommand(KeeperCopyMessages.CreateCommand(name, hold, number, order, GetNodeName));

    /// <summary>
    /// Queues a fencing task. A status query needs no lease, so even a node that may not fence can send one. Called on the ring thread.
    /// </summary>
    public void RunFenceOrder(FenceOrder order) =>
        FenceTasks.Enqueue(order, order.Action == FenceAction.QueryStatus ? null : LeaseExpiryCount);

    /// <summary>
    /// Asks the keeper to announce this node's virtual IPs once in each new era. Called on the ring thread, after the commands that follow
    /// from the state were queued.
    /// </summary>
    /// <remarks>
    /// A node that was outside the previous view may have announced the same addresses, so network clients may still be sending to that
    /// node.
    /// </remarks>
    public void AnnounceAddressesIfNewEra(FailoverState state)
    {
        if (_lease is null || !state.IsPrimary || state.Position.Era == _lastAnnouncedEra) return;
        _lastAnnouncedEra = state.Position.Era;
        EnqueueCommand(new KeeperCommand.Announce());
    }

    public void Dispose()
    {
        _lease?.Dispose();
        ConfirmedDownStore?.Dispose();
        ProbeClient.Dispose();
    }

    private void EnqueueCommand(KeeperCommand command)
    {
        if (Consumers?.TryHandleCommand(command) == true) return;
        var commands = Volatile.Read(ref _commands).Writer;
        if (!commands.TryWrite(command)) commands.TryComplete();
    }

    private static Channel<KeeperCommand> CreateCommandQueue() =>
        Channel.CreateBounded<KeeperCommand>(new BoundedChannelOptions(CommandQueueCapacity) { SingleReader = true, SingleWriter = true });
}
