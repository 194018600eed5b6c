using System.Collections.Concurrent;

namespace Membership.Client.Replicas;

/// <summary>Connects a replica to its group and to the quorum state.</summary>
/// <remarks>The group has a session of its own, so that no other group's unread messages can delay a confirmation.</remarks>
internal sealed class ReplicaSession(ReplicaDriver driver, MembershipClient client, ReplicaId id, string name) : IAsyncDisposable
{
    /// <summary>The daemon disconnects a frozen or hung replica after this time, so that the cluster's status shows it as absent.</summary>
    private static readonly TimeSpan DefaultLease = TimeSpan.FromSeconds(10);

    private readonly GroupStream _stream = client.CreateGroupStream(ReplicaNames.GetLabel(id), DefaultLease, driver.IsTicking);
    private readonly ConcurrentQueue<ReplicaMessage> _outgoing = new();
    private readonly ConcurrentQueue<Task> _receipts = new();
    private readonly SingleWorkerGate _senderGate = new(startsBusy: false);
    private readonly ReplicaEncoder _encoder = new();
    private volatile ProcessGroup? _group;

    public void Enqueue(ReplicaMessage message) => _outgoing.Enqueue(message);

    /// <summary>Sends the queued messages. Call it without the driver's lock, so that no read waits for a system call.</summary>
    public void SendQueued()
    {
        if (_outgoing.IsEmpty || _group is not { } group || !_senderGate.SignalAndTryEnter()) return;
        long round;
        do
        {
            round = _senderGate.BeginRound();
            while (_outgoing.TryDequeue(out var message)) _receipts.Enqueue(Send(group, message));
        }
        while (!_senderGate.TryReturnToIdle(round));
    }

    /// <summary>Returns whether a send has failed since the last call. Polling saves a continuation for each message.</summary>
    public bool TakeSendFailure()
    {
        bool hasFailed = false;
        while (_receipts.TryPeek(out var receipt) && receipt.IsCompleted && _receipts.TryDequeue(out _))
            hasFailed |= receipt.Exception is not null;
        return hasFailed;
    }

    public Task FollowGroupAsync(CancellationToken cancellationToken) =>
        RepeatAsync(ReadGroupAsync, static core => core.OnInterrupted(), cancellationToken);

    public Task FollowQuorumAsync(CancellationToken cancellationToken) =>
        RepeatAsync(WatchQuorumAsync, static core => core.OnQuorum(false), cancellationToken);

    public ValueTask DisposeAsync() => _stream.DisposeAsync();

    private Task Send(ProcessGroup group, ReplicaMessage message)
    {
        try
        {
            return group.Post(message.Encode(id, _encoder), expectsAnswers: message is ReplicaMessage.Progress { Writes: not null });
        }
        catch (Exception refused) when (refused is GroupSendException or ObjectDisposedException)
        {
            return Task.FromException(refused).IgnoreFailureIfAbandoned();
        }
    }

    private async Task RepeatAsync(Func<CancellationToken, Task> follow, Action<ReplicaCore> onLost, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await follow(cancellationToken).ConfigureAwait(false);
            }
            catch (MembershipException failure) when (driver.CanOutlast(failure))
            {
                driver.NoteObstacle(ReplicaPhase.Connecting, failure.Cause);
                driver.Feed(onLost, cancellationToken);
            }
            await Task.Delay(client.Options.ReconnectDelayMax, client.Options.TimeProvider, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task WatchQuorumAsync(CancellationToken cancellationToken)
    {
        await foreach (var cluster in client.WatchClusterAsync(cancellationToken).ConfigureAwait(false))
            driver.Feed(core => core.OnQuorum(cluster.IsQuorate), cancellationToken);
    }

    private async Task ReadGroupAsync(CancellationToken cancellationToken)
    {
        if (_group is { } ended) await ended.DisposeAsync().ConfigureAwait(false);
        var group = await _stream.JoinAsync(name, new GroupOptions(), cancellationToken).ConfigureAwait(false);
        (_group, group.AfterMessages) = (group, driver);
        if (_stream.MessageBytesMax < ReplicaLimits.MessageBytesMax)
        {
            throw new MembershipException(
                MembershipReason.Unsupported, $"Replicated state needs a ring.message_max of {ReplicaLimits.MessageBytesMax >> 20}MiB.");
        }
        var process = ProcessEvidence.Capture(group.Self);
        driver.Feed(core => core.Self = core.Self with { Process = process }, cancellationToken);
        MessageInPlaceHandler onMessage = delivered => OnMessage(delivered, cancellationToken);
        await foreach (var update in group.ReadInPlaceAsync(onMessage, cancellationToken).ConfigureAwait(false))
        {
            if (update is GroupUpdate.MembersChanged changed)
                driver.Feed(core => core.OnMembersChanged(changed.Self, changed.Members, changed.Left), cancellationToken);
            else if (update is GroupUpdate.Interrupted interrupted)
            {
                driver.NoteObstacle(ReplicaPhase.Connecting, interrupted.Cause.Cause);
                driver.Feed(static core => core.OnInterrupted(), cancellationToken);
            }
        }
    }

    private void OnMessage(MessageInPlace delivered, CancellationToken cancellationToken)
    {
        try
        {
            var (from, message) = ReplicaMessage.Decode(delivered.Payload, id);
            driver.OnMessage(delivered.Sender, from, message, cancellationToken);
        }
        catch (InvalidDataException foreign)
        {
            BackgroundWork.ReportFailure(foreign);   // Any client can send to the group. All replicas skip the same messages.
        }
    }
}
