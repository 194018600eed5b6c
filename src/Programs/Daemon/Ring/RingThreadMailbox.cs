using System.Diagnostics.CodeAnalysis;
using System.Threading.Channels;
using Membership.Linux;
using Membership.Quorum;
using Membership.Replication;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.Ring;

/// <summary>A work item for the ring thread other than a client message.</summary>
internal abstract class RingCommand
{
    /// <summary>Executes the command on the ring thread.</summary>
    public abstract void Run(RingLoop loop);

    /// <summary>Fails the command because the ring thread has stopped and will never execute it.</summary>
    public abstract void Abandon(RingStoppedException reason);
}

/// <summary>
/// The queues through which other threads pass work to the ring thread, and the eventfd that wakes it. Posting needs no system call while
/// the ring thread is busy.
/// </summary>
/// <remarks>
/// Submissions are limited by the configured capacity and by <see cref="SubmitBytesMax"/>; when that queue is full, writers fail or wait.
/// Commands are limited by <see cref="CommandCapacity"/>; when that queue is full, writers wait. Signals that must never be lost or delayed
/// (a completed disk write, leave, stop) have dedicated fields.
/// </remarks>
[SuppressMessage(
    "Design", "CA1001",
    Justification = "The eventfd must stay open while any thread can still write to it, because its number could be reused. "
        + "It closes with the last reference.")]
internal sealed unsafe class RingThreadMailbox
{
    /// <summary>The maximum number of commands (such as queries and fault injection) queued for the ring thread.</summary>
    public const int CommandCapacity = 256;

    /// <summary>The limit on the total payload bytes queued for the ring thread. The last admitted message may exceed it.</summary>
    public const long SubmitBytesMax = 64 * 1024 * 1024;

    private const int Busy = 0;
    private const int WaitsForAll = 1;
    private const int WaitsForCommands = 2;

    private readonly SafeFileHandle _eventFd;
    private readonly ByteSemaphore _bytes = new(SubmitBytesMax);
    private readonly ManualResetEventSlim _stop = new();
    private int _ringThreadWaitState;
    private int _urgentSignalCount;
    private int _urgentSignalsSeen;
    private ulong _reservedUpTo;
    private ulong _reservationTakenUpTo;
    private string? _reservationFailure;
    private QuorumRecord? _persistedQuorum;
    private PersistedTableState? _persistedTables;
    private bool _areCheckpointsPersisted;
    private bool _isLeaveRequested;

    public RingThreadMailbox(int submitCapacity)
    {
        var descriptor = Libc.OpenEventFd(0, Libc.SockNonblockCloexec);
        if (descriptor < 0) throw new InvalidOperationException($"eventfd failed: {Libc.Describe(Libc.Errno)}");
        _eventFd = new SafeFileHandle(descriptor, ownsHandle: true);
        SubmissionQueue = new ByteLimitedSubmitChannel(Channel.CreateBounded<Submission>(CreateChannelOptions(submitCapacity)), _bytes);
        Commands = Channel.CreateBounded<RingCommand>(CreateChannelOptions(CommandCapacity));
    }

    /// <summary>The queue of client messages. Call <see cref="WakeForSubmit"/> after writing to it.</summary>
    public Channel<Submission> SubmissionQueue { get; }

    /// <summary>The total payload bytes in <see cref="SubmissionQueue"/>. Can be read on any thread.</summary>
    public long QueuedSubmissionBytes => _bytes.AcquiredBytes;

    /// <summary>The queue of commands. Call <see cref="Wake"/> after writing to it.</summary>
    public Channel<RingCommand> Commands { get; }

    /// <summary>True once the ring thread has been asked to stop without leaving the cluster gracefully.</summary>
    public bool IsStopping => _stop.IsSet;

    /// <summary>True once the node has been asked to leave the cluster gracefully.</summary>
    public bool IsLeaving => Volatile.Read(ref _isLeaveRequested);

    /// <summary>The error from persisting a ring sequence reservation, or null if there was none.</summary>
    public string? ReservationFailure => Volatile.Read(ref _reservationFailure);

    /// <summary>Why the write of the checkpoints that is in progress has failed so far, or null.</summary>
    public string? CheckpointWriteError
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The eventfd that becomes readable when the ring loop is woken.</summary>
    public int Descriptor => (int)_eventFd.DangerousGetHandle();

    /// <summary>Stops the ring loop at its next iteration, and interrupts an injected freeze immediately.</summary>
    public void RequestStop()
    {
        _stop.Set();
        WakeForUrgent();
    }

    /// <summary>Asks the node to leave the cluster gracefully.</summary>
    public void RequestLeave()
    {
        Volatile.Write(ref _isLeaveRequested, true);
        WakeForUrgent();
    }

    /// <summary>Notifies the ring thread that the reservation of ring sequence numbers up to this value is on disk.</summary>
    public void NotifyReservationPersisted(ulong upTo)
    {
        Volatile.Write(ref _reservedUpTo, upTo);
        WakeForUrgent();
    }

    /// <summary>Notifies the ring thread that this quorum record, and therefore every earlier one, is durable.</summary>
    public void NotifyQuorumPersisted(QuorumRecord record)
    {
        Volatile.Write(ref _persistedQuorum, record);
        WakeForUrgent();
    }

    /// <summary>Notifies the ring thread that this record of the replicated tables, and therefore every earlier one, is durable.</summary>
    public void NotifyTablesPersisted(PersistedTableState record)
    {
        Volatile.Write(ref _persistedTables, record);
        WakeForUrgent();
    }

    /// <summary>Notifies the ring thread that the checkpoints are durable.</summary>
    public void NotifyCheckpointsPersisted()
    {
        CheckpointWriteError = null;
        Volatile.Write(ref _areCheckpointsPersisted, true);
        WakeForUrgent();
    }

    /// <summary>Notifies the ring thread that a ring sequence reservation could not be written to disk.</summary>
    public void NotifyReservationFailed(string message)
    {
        Volatile.Write(ref _reservationFailure, message);
        WakeForUrgent();
    }

    /// <summary>
    /// Called by the ring thread before it checks the urgent signals (disk writes, leave, stop). A signal set after this call prevents or
    /// interrupts the next wait.
    /// </summary>
    public void AcknowledgeUrgentSignals() => _urgentSignalsSeen = Volatile.Read(ref _urgentSignalCount);

    /// <summary>Returns the ring sequence reservation that became durable since the last call, if any. Called on the ring thread.</summary>
    public bool TryTakePersistedReservation(out ulong upTo)
    {
        upTo = Volatile.Read(ref _reservedUpTo);
        if (upTo == _reservationTakenUpTo) return false;
        _reservationTakenUpTo = upTo;
        return true;
    }

    /// <summary>Returns the newest quorum record that became durable since the last call, or null. Called on the ring thread.</summary>
    public QuorumRecord? TryTakePersistedQuorum() =>
        Volatile.Read(ref _persistedQuorum) is null ? null : Interlocked.Exchange(ref _persistedQuorum, null);

    /// <summary>
    /// Returns the newest record of the replicated tables that became durable since the last call, or null. Called on the ring thread.
    /// </summary>
    public PersistedTableState? TryTakePersistedTables() =>
        Volatile.Read(ref _persistedTables) is null ? null : Interlocked.Exchange(ref _persistedTables, null);

    /// <summary>Returns true if the checkpoints became durable since the last call. Called on the ring thread.</summary>
    public bool TryTakePersistedCheckpoints() =>
        Volatile.Read(ref _areCheckpointsPersisted) && Interlocked.Exchange(ref _areCheckpointsPersisted, false);

    /// <summary>Blocks the ring thread to simulate a stalled host. Returns true, possibly early, if a stop was requested.</summary>
    public bool BlockForInjectedFreeze(TimeSpan duration) => _stop.Wait(duration);

    /// <summary>
    /// Announces that the ring thread is about to wait, so that posting threads will wake it. Returns false if work is already pending.
    /// </summary>
    /// <param name="wantsSubmits">
    /// False while the node's send queue is full. New messages then stay in the channel and do not wake the thread.
    /// </param>
    public bool TryBeginWait(bool wantsSubmits)
    {
        // This thread writes the state and then checks the queues. Posting threads enqueue and then check the state. At least one of them
        // sees the other's write, so no wake-up is lost.
        Interlocked.Exchange(ref _ringThreadWaitState, wantsSubmits ? WaitsForAll : WaitsForCommands);
        var isEmpty = Commands.Reader.Count == 0 && (!wantsSubmits || SubmissionQueue.Reader.Count == 0)
            && Volatile.Read(ref _urgentSignalCount) == _urgentSignalsSeen;
        if (!isEmpty) EndWait();
        return isEmpty;
    }

    /// <summary>Marks the ring thread as busy after a wait.</summary>
    public void EndWait() => Volatile.Write(ref _ringThreadWaitState, Busy);

    /// <summary>Resets the eventfd after a wake-up. Called on the ring thread.</summary>
    public void ResetEventFd()
    {
        ulong count;
        _ = Libc.Read(Descriptor, &count, sizeof(ulong));
    }

    /// <summary>Wakes the ring loop if it is waiting.</summary>
    public void Wake()
    {
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _ringThreadWaitState) != Busy && Interlocked.Exchange(ref _ringThreadWaitState, Busy) != Busy)
            SignalEventFd();
    }

    /// <summary>Wakes the ring loop if it is waiting and can accept client messages.</summary>
    public void WakeForSubmit()
    {
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _ringThreadWaitState) == WaitsForAll
            && Interlocked.CompareExchange(ref _ringThreadWaitState, Busy, WaitsForAll) == WaitsForAll)
            SignalEventFd();
    }

    /// <summary>Rejects further work and fails everything that is still queued. Called by the ring thread as it exits.</summary>
    public void Close(RingStoppedException reason)
    {
        SubmissionQueue.Writer.TryComplete();
        Commands.Writer.TryComplete();
        while (SubmissionQueue.Reader.TryRead(out var submission)) submission.RejectAll();
        while (Commands.Reader.TryRead(out var command)) command.Abandon(reason);
    }

    private static BoundedChannelOptions CreateChannelOptions(int capacity) =>
        new(capacity) { SingleReader = true, AllowSynchronousContinuations = false, FullMode = BoundedChannelFullMode.Wait };

    private void WakeForUrgent()
    {
        Interlocked.Increment(ref _urgentSignalCount);
        Wake();
    }

    private void SignalEventFd()
    {
        ulong one = 1;
        _ = Libc.Write(Descriptor, &one, sizeof(ulong)); // Fails only if the eventfd counter is full, in which case the loop wakes anyway.
    }
}
