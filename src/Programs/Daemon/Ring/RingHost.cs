using System.Threading.Channels;
using Membership.Daemon.State;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Daemon.Ring;

/// <summary>The reason why the ring thread stopped.</summary>
/// <param name="Code">
/// The exit code: 0 after a graceful leave, 70 for an internal error (a violated invariant or an unexpected exception), 74 if the state
/// directory cannot be written.
/// </param>
/// <param name="Message">
/// The message for the operator. It states what happened, which node is affected, how the daemon reacted and what to do next.
/// </param>
internal sealed record RingThreadExit(int Code, string Message);

/// <summary>The state that a query can read on the ring thread. Copy the values that you need, and do not keep references.</summary>
/// <param name="Node">The protocol core. A query must not modify it.</param>
/// <param name="Now">The current time.</param>
/// <param name="LinkCounters">The socket counters, indexed by link.</param>
/// <param name="Tripwires">The nodes with an established tripwire connection.</param>
/// <param name="Iterations">The number of ring loop iterations since the start.</param>
internal readonly record struct RingQueryContext(
    MembershipNode Node, Instant Now, IReadOnlyList<LinkCounters> LinkCounters, NodeSet Tripwires, long Iterations)
{
    /// <summary>For the facts that are too costly to copy for every query.</summary>
    public IRingTransport? Transport { get; init; }

    /// <inheritdoc cref="RingThreadMailbox.CheckpointWriteError"/>
    public string? CheckpointWriteError { get; init; }
}

/// <summary>
/// Runs a node on one dedicated thread, the ring thread. Feeds the node datagrams, timer ticks and commands, and executes its effects.
/// </summary>
/// <remarks>All public members are thread-safe. Callbacks run on the ring thread and must not block.</remarks>
internal sealed class RingHost : IPersistenceResultSink, IAsyncDisposable
{
    /// <summary>The longest freeze that fault injection can request.</summary>
    public static readonly TimeSpan FreezeDurationMax = TimeSpan.FromMinutes(10);

    private readonly TaskCompletionSource<RingThreadExit> _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly RingHostOptions _options;
    private readonly RingThreadMailbox _mailbox;
    private readonly RingLoop _loop;

    private RingHost(
        RingHostOptions options,
        NodeStartOptions start,
        ICipherSuite ciphers,
        IRingObserver observer,
        INodeStateStore reservations,
        IRingTransport? transport)
    {
        _options = options;
        _mailbox = new RingThreadMailbox(options.SubmitQueueCapacity);
        _loop = new RingLoop(options, start, ciphers, Clock, _mailbox, observer, reservations, this, transport);
    }

    /// <summary>The monotonic clock that the ring thread uses.</summary>
    public MonotonicClock Clock { get; } = new();

    /// <summary>The local client sockets that the ring thread polls directly, or null if the transport has none.</summary>
    public ClientSocketPoller? Clients => _loop.Clients;

    /// <summary>
    /// Completes when the ring thread has stopped for any reason, and never faults. The daemon exits with the result's code.
    /// </summary>
    public Task<RingThreadExit> Completion => _completion.Task;

    /// <summary>
    /// An upper bound on the ring sequence numbers that the node has used. Valid once <see cref="Completion"/> has completed.
    /// </summary>
    public ulong HighestUsedRingSequence { get; private set; }

    /// <summary>Binds the links, creates the node and starts the ring thread.</summary>
    /// <exception cref="LinkBindException">No link can be bound (exit code 74). The message lists each address with its errno.</exception>
    public static RingHost Start(
        RingHostOptions options, NodeStartOptions start, ICipherSuite ciphers, IRingObserver observer, INodeStateStore reservations)
    {
        var host = CreateWithoutThread(options, start, ciphers, observer, reservations);
        new Thread(host.Run) { Name = "ring", IsBackground = true }.Start();
        return host;
    }

    /// <summary>
    /// Creates a host like <see cref="Start"/>, but without starting a thread. The caller must call <see cref="Run"/> on a thread of its
    /// own.
    /// </summary>
    /// <param name="options">The addresses and limits of the ring thread.</param>
    /// <param name="start">The initial configuration and state of the node.</param>
    /// <param name="ciphers">Encrypts and authenticates datagrams.</param>
    /// <param name="observer">Receives the node's events.</param>
    /// <param name="reservations">Writes the node's durable state to disk.</param>
    /// <param name="transport">A transport to use instead of real sockets, or null.</param>
    /// <exception cref="LinkBindException">No link can be bound.</exception>
    public static RingHost CreateWithoutThread(
        RingHostOptions options,
        NodeStartOptions start,
        ICipherSuite ciphers,
        IRingObserver observer,
        INodeStateStore reservations,
        IRingTransport? transport = null)
    {
        var host = new RingHost(options, start, ciphers, observer, reservations, transport);
        try
        {
            host._loop.BindSockets();
        }
        catch (LinkBindException)
        {
            host._loop.Dispose();
            throw;
        }

        return host;
    }

    /// <summary>
    /// Queues a message without waking the ring thread, so that a batch needs only one wake-up. Returns false if the queue is full or the
    /// thread has stopped. The payload must not change until the sink is called.
    /// </summary>
    /// <remarks>Call <see cref="WakeForSubmits"/> afterwards, and before waiting for any of the queued messages.</remarks>
    public bool TryEnqueueWithoutWake(in Submission submission) => _mailbox.SubmissionQueue.Writer.TryWrite(submission);

    /// <summary>Wakes the ring thread to process the queued messages.</summary>
    public void WakeForSubmits() => _mailbox.WakeForSubmit();

    /// <summary>
    /// Queues a message and wakes the ring thread. Returns false if the queue is full or the thread has stopped. The payload must not
    /// change until the sink is called.
    /// </summary>
    public bool TrySubmit(in Submission submission)
    {
        if (!TryEnqueueWithoutWake(submission)) return false;
        WakeForSubmits();
        return true;
    }

    /// <summary>
    /// Queues a message for the ring thread, waiting while the queue is full. If the wait is cancelled, the message is not queued.
    /// </summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public ValueTask SubmitAsync(in Submission submission, CancellationToken cancellationToken) =>
        TrySubmit(submission) ? ValueTask.CompletedTask : WaitAndSubmitAsync(submission, cancellationToken);

    /// <summary>
    /// The queued payload bytes that the ring thread has not consumed yet. See <see cref="RingThreadMailbox.SubmitBytesMax"/>.
    /// </summary>
    public long QueuedBytes => _mailbox.QueuedSubmissionBytes;

    /// <summary>
    /// Leaves the cluster gracefully, after which <see cref="Completion"/> completes with code 0. Repeated calls have no effect.
    /// </summary>
    public void Leave() => _mailbox.RequestLeave();

    /// <summary>Runs <paramref name="read"/> on the ring thread and returns its result. Use it to read status and counters.</summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public Task<T> QueryAsync<T>(Func<RingQueryContext, T> read, CancellationToken cancellationToken) =>
        InvokeAsync(loop => read(loop.QueryContext), cancellationToken);

    /// <summary>
    /// Runs <paramref name="action"/> on the ring thread and returns its result. Cancellation only ends the wait, so the function may still
    /// run.
    /// </summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async Task<T> InvokeAsync<T>(Func<RingLoop, T> action, CancellationToken cancellationToken)
    {
        var call = new InvokeCommand<T>(action);
        await PostAsync(call, cancellationToken);
        return await call.Result.WaitAsync(cancellationToken);
    }

    /// <summary>Queues a command for the ring thread. Waits for space in the queue, but not for the command to run.</summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public async ValueTask PostAsync(RingCommand command, CancellationToken cancellationToken)
    {
        try
        {
            await _mailbox.Commands.Writer.WriteAsync(command, cancellationToken);
        }
        catch (ChannelClosedException)
        {
            throw await CreateStoppedExceptionAsync();
        }

        _mailbox.Wake();
    }

    /// <summary>
    /// Runs an action on the ring thread and waits for it to finish. Cancellation only ends the wait, so the action may still run.
    /// </summary>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public Task InvokeAsync(Action<RingLoop> action, CancellationToken cancellationToken) => InvokeAsync(
        loop =>
        {
            action(loop);
            return true;
        },
        cancellationToken);

    /// <summary>
    /// Passes the witness's latest response to the node. Cancellation only ends the wait, so the node may still receive the response.
    /// </summary>
    /// <param name="response">The response, passed again on every renewal. Null if there is no longer a valid response.</param>
    /// <param name="grantExpiry">
    /// The expiry of the vote grant on the <see cref="SuspendAwareClock"/>. The ring thread enforces it even if the caller hangs or fails.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RingStoppedException">The ring thread has stopped.</exception>
    public Task ReportWitnessResponseAsync(WitnessResponse? response, Instant grantExpiry, CancellationToken cancellationToken) =>
        InvokeAsync(loop => loop.ReportWitnessResponse(response, grantExpiry), cancellationToken);

    /// <summary>Replaces all fault injection rules.</summary>
    /// <exception cref="InvalidOperationException">The daemon was started without --allow-fault-injection.</exception>
    /// <exception cref="ArgumentException">
    /// A rule names a node that is not configured, or its loss probability is not between 0 and 1.
    /// </exception>
    public Task SetFaults(IReadOnlyList<FaultRule> rules, CancellationToken cancellationToken)
    {
        ThrowIfFaultInjectionDisabled();
        foreach (var rule in rules)
        {
            if (!(rule.Loss is >= 0 and <= 1))
                throw new ArgumentException($"the loss probability must be between 0 and 1, but is {rule.Loss}", nameof(rules));
        }

        return InvokeAsync(loop => loop.SetFaults([.. rules]), cancellationToken);
    }

    /// <summary>Suspends the ring thread to simulate a stalled host. Completes just before the thread is suspended.</summary>
    /// <exception cref="InvalidOperationException">The daemon was started without --allow-fault-injection.</exception>
    /// <exception cref="ArgumentOutOfRangeException">The duration is not positive or exceeds <see cref="FreezeDurationMax"/>.</exception>
    public Task Freeze(TimeSpan duration, CancellationToken cancellationToken)
    {
        ThrowIfFaultInjectionDisabled();
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(duration, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(duration, FreezeDurationMax);
        return InvokeAsync(loop => loop.Freeze(duration), cancellationToken);
    }

    void IPersistenceResultSink.Reserved(ulong upTo) => _mailbox.NotifyReservationPersisted(upTo);

    void IPersistenceResultSink.QuorumPersisted(QuorumRecord record) => _mailbox.NotifyQuorumPersisted(record);

    void IPersistenceResultSink.TablesPersisted(PersistedTableState record) => _mailbox.NotifyTablesPersisted(record);

    void IPersistenceResultSink.CheckpointsPersisted() => _mailbox.NotifyCheckpointsPersisted();

    void IPersistenceResultSink.CheckpointWriteFailed(string message) => _mailbox.CheckpointWriteError = message;

    void IPersistenceResultSink.ReservationFailed(string message) => _mailbox.NotifyReservationFailed(message);

    /// <summary>
    /// Stops the ring thread without leaving the cluster gracefully, as tests do. The sockets close, so peers see a process crash.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        _mailbox.RequestStop();
        await Completion;
    }

    /// <summary>The body of the ring thread. Call it once, on a dedicated thread.</summary>
    public void Run()
    {
        var exit = _loop.Run();
        HighestUsedRingSequence = _loop.QueryContext.Node.HighestRingSequence;
        _loop.Dispose();
        try
        {
            _loop.RejectHeldSubmission();
            _mailbox.Close(new RingStoppedException(exit.Message));
        }
        catch (Exception error)
        {
            exit = new RingThreadExit(ExitCode.Internal, $"{exit.Message} Rejecting the pending requests also failed: {error}");
        }

        _completion.SetResult(exit);
    }

    private async ValueTask WaitAndSubmitAsync(Submission submission, CancellationToken cancellationToken)
    {
        _mailbox.WakeForSubmit();   // The messages that fill the queue may have been queued without a wake-up.
        try
        {
            await _mailbox.SubmissionQueue.Writer.WriteAsync(submission, cancellationToken);
        }
        catch (ChannelClosedException)
        {
            throw await CreateStoppedExceptionAsync();
        }

        _mailbox.WakeForSubmit();
    }

    private async Task<RingStoppedException> CreateStoppedExceptionAsync() => new((await Completion).Message);

    private void ThrowIfFaultInjectionDisabled()
    {
        if (!_options.AllowFaultInjection)
            throw new InvalidOperationException("fault injection is disabled: this daemon was started without --allow-fault-injection");
    }

    /// <summary>A command that runs a function on the ring thread and passes its result to an awaiting caller.</summary>
    private sealed class InvokeCommand<T>(Func<RingLoop, T> function) : RingCommand
    {
        private readonly TaskCompletionSource<T> _result = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task<T> Result => _result.Task;

        public override void Run(RingLoop loop)
        {
            try
            {
                _result.TrySetResult(function(loop));
            }
            catch (Exception error)
            {
                _result.TrySetException(error);
                if (error is InvariantBrokenException) throw; // A violated invariant must stop the node, not just fail the caller.
            }
        }

        public override void Abandon(RingStoppedException reason) => _result.TrySetException(reason);
    }
}

/// <summary>Thrown when a request cannot be processed because the ring thread has stopped.</summary>
internal sealed class RingStoppedException(string message) : Exception(message);

/// <summary>Thrown when none of the node's link addresses can be bound.</summary>
internal sealed class LinkBindException(string message) : Exception(message);
