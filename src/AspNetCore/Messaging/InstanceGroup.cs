using System.Buffers.Binary;
using Membership.Client;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.Messaging;

/// <summary>
/// The process group of an application's instances. Stays joined for ever, passes messages to a handler in total order, and reports
/// each period in which this instance misses messages.
/// </summary>
/// <remarks>The group has a session of its own, so that the application's unread groups cannot block it.</remarks>
internal sealed class InstanceGroup : IAsyncDisposable
{
    /// <summary>The daemon disconnects a frozen instance after this time, so that the others stop waiting for its answers.</summary>
    private static readonly TimeSpan DefaultLease = TimeSpan.FromSeconds(10);

    private readonly MembershipClient _client;
    private readonly IInstanceGroupHandler _handler;
    private readonly InstanceGroupTelemetry _telemetry;
    private readonly GroupStream _stream;
    private readonly InstanceInbox _inbox;
    private readonly PendingDeliveries _deliveries;
    private readonly TimeSpan _sendTimeout;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _firstJoin = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _firstOutcome = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<PendingDelivery> _processed = [];   // Belongs to the inbox's worker.
    private Task _loops = Task.CompletedTask;
    private volatile ProcessGroup? _group;
    private volatile Outage? _outage;
    private volatile bool _isAvailable;
    private volatile bool _isJoined;
    private volatile IReadOnlyList<Member> _members = [];
    private Member _self;   // This field and the next belong to the inbox's worker.
    private bool _isQuorate;

    public InstanceGroup(
        MembershipClient client, string name, IInstanceGroupHandler handler, ILogger logger, long inboxBytesMax, TimeSpan sendTimeout)
    {
        (_client, Name, _handler, _sendTimeout) = (client, name, handler, sendTimeout);
        _telemetry = new InstanceGroupTelemetry(name, logger);
        _stream = client.CreateGroupStream(client.Options.Label, DefaultLease);
        _inbox = new InstanceInbox(inboxBytesMax, Process, CompleteProcessed, CompleteDiscarded, OnOverflow);
        _deliveries = new PendingDeliveries(Time, sendTimeout, Abandon);
    }

    public string Name { get; }

    public TimeProvider Time => _client.Options.TimeProvider;

    public bool IsJoined => _isJoined;

    /// <summary>Whether this instance is a member of the group, in a partition with quorum.</summary>
    public bool IsAvailable => _isAvailable;

    /// <summary>Whether a gap has begun and not ended. Unlike <see cref="IsAvailable"/>, this does not cover the first join.</summary>
    public bool IsInGap => _outage is not null;

    /// <summary>The other instances, as of the event that the handler is processing.</summary>
    public IEnumerable<Member> Others => _members.Where(member => member != _self);

    /// <summary>Completes when the group has become available or has failed to, or after the client's call timeout. Never fails.</summary>
    public Task Started { get; private set; } = Task.CompletedTask;

    /// <summary>Begins to call the handler.</summary>
    public void Start()
    {
        Started = WaitForFirstOutcomeAsync();
        _loops = ClientTelemetry.StartOutsideTrace(() => Task.WhenAll(RepeatAsync(ReadGroupAsync), RepeatAsync(WatchQuorumAsync)));
    }

    /// <summary>Sends a message, which is copied at once. The task completes when this instance has processed it.</summary>
    /// <exception cref="GroupSendException">The send failed or timed out.</exception>
    public Task SendAsync(InstanceMessageWriter message)
    {
        var delivery = _deliveries.Add();
        BinaryPrimitives.WriteInt64LittleEndian(message.Written.Span, delivery.Number);
        if (_group is { } group) Send(group, delivery, message.Written);
        else _ = SendAfterFirstJoinAsync(delivery, message.Written.ToArray());
        return delivery.Task;
    }

    /// <param name="longOutageStatus">The status after an outage has outlasted the grace period of the client's health checks.</param>
    public HealthCheckResult CheckHealth(HealthStatus longOutageStatus)
    {
        if (IsAvailable) return HealthCheckResult.Healthy($"{Name} has {_members.Count} instances.");
        if (_outage is not { } outage) return HealthCheckResult.Degraded($"{Name} is being joined.");
        bool isLong = Time.GetElapsedTime(outage.Since) >= MembershipHealthProbe.GracePeriod;
        return new HealthCheckResult(isLong ? longOutageStatus : HealthStatus.Degraded, $"{Name} is unavailable: {outage.Cause}");
    }

    public async ValueTask DisposeAsync()
    {
        if (_stopping.IsCancellationRequested) return;
        _isAvailable = false;
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _loops.ConfigureAwait(false);
        await _stream.DisposeAsync().ConfigureAwait(false);
        _deliveries.Dispose();
        _firstOutcome.TrySetResult();
    }

    private async Task WaitForFirstOutcomeAsync() =>
        await _firstOutcome.Task.WaitAsync(_client.Options.CallTimeout, Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task SendAfterFirstJoinAsync(PendingDelivery delivery, byte[] message)
    {
        await _firstJoin.Task.WaitAsync(_sendTimeout, Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_group is { } group && !delivery.Task.IsCompleted) Send(group, delivery, message);
    }

    private void Send(ProcessGroup group, PendingDelivery delivery, ReadOnlyMemory<byte> message)
    {
        try
        {
            delivery.Send = group.BeginSend(message, V1.DeliveryLevel.Agreed);
            _telemetry.RecordSent();
        }
        catch (Exception refused) when (refused is GroupSendException or ObjectDisposedException)
        {
            _telemetry.RecordSendFailure();
            _deliveries.Remove(delivery.Number)?.Fail(
                refused as GroupSendException ?? new GroupSendException(MembershipReason.Unavailable, false, $"{Name} was left.", refused));
        }
    }

    private GroupSendException Abandon(PendingDelivery delivery)
    {
        _telemetry.RecordSendFailure();
        if (delivery.Send?.Task.Exception?.InnerException is GroupSendException failure) return failure;
        bool isUnsent = delivery.Send is { } send ? _stream.TryWithdrawSend(send) : _group is null;
        string cause = _stopping.IsCancellationRequested
            ? "the application has stopped."
            : $"no delivery within {_sendTimeout.TotalMilliseconds} ms. {_outage?.Cause}".TrimEnd();
        return new GroupSendException(
            MembershipReason.TimedOut, !isUnsent,
            $"Sending to {Name}: {cause} {(isUnsent ? "The message was not sent." : "The message may have been delivered.")}");
    }

    private async Task RepeatAsync(Func<Task> follow)
    {
        while (!_stopping.IsCancellationRequested)
        {
            await follow().ConfigureAwait(false);
            await Task.Delay(_client.Options.ReconnectDelayMax, Time, _stopping.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ReadGroupAsync()
    {
        try
        {
            var group = await _stream.JoinAsync(Name, new GroupOptions(), _stopping.Token).ConfigureAwait(false);
            (var ended, _group) = (_group, group);
            _firstJoin.TrySetResult();
            if (ended is not null) await ended.DisposeAsync().ConfigureAwait(false);
            await foreach (var update in group.ReadInPlaceAsync(Receive, _stopping.Token).ConfigureAwait(false))
            {
                if (update is GroupUpdate.MembersChanged changed) Queue(() => OnMembersChanged(changed));
                else if (update is GroupUpdate.Interrupted interrupted) Queue(() => OnDisconnected(interrupted.Cause.Message));
            }
        }
        catch (Exception failure)
        {
            Queue(() => OnDisconnected(failure.Message));
        }
    }

    private async Task WatchQuorumAsync()
    {
        try
        {
            await foreach (var cluster in _client.WatchClusterAsync(_stopping.Token).ConfigureAwait(false))
            {
                var gap = cluster.IsCurrent ? InstanceGap.NoQuorum : InstanceGap.Disconnected;
                Queue(cluster.IsQuorate ? OnQuorate : () => OnInquorate(gap, cluster.Reason));
            }
        }
        catch (Exception failure)
        {
            Queue(() => OnInquorate(InstanceGap.Disconnected, failure.Message));
        }
    }

    private void Receive(MessageInPlace message) => _inbox.Add(new InboxItem(message.Sender, message.Payload.ToArray()));

    private void Queue(Action change)
    {
        if (!_stopping.IsCancellationRequested) _inbox.Add(new InboxItem(default, null, change));
    }

    private void Process(InboxItem item)
    {
        try
        {
            if (item.Change is { } change) change();
            else _handler.OnMessage(item.Sender, item.Sender == _self, new InstanceMessageReader(item.Message));
        }
        catch (Exception failure)
        {
            _telemetry.ReportUnprocessed(item.Sender, failure);
        }
        if (item.Message is null) return;
        _telemetry.RecordReceived();
        if (TakeDelivery(item) is { } delivery) _processed.Add(delivery);
    }

    // Senders that resume together send their next messages in one batch.
    private void CompleteProcessed()
    {
        foreach (var delivery in _processed) delivery.TrySetResult();
        _processed.Clear();
    }

    private void CompleteDiscarded(InboxItem item) => TakeDelivery(item)?.TrySetResult();

    private PendingDelivery? TakeDelivery(InboxItem item) =>
        item.Sender == _self && item.Message is { Length: >= InstanceMessageReader.HeaderBytes }
            ? _deliveries.Remove(new InstanceMessageReader(item.Message).Number)
            : null;

    private void OnMembersChanged(GroupUpdate.MembersChanged changed)
    {
        (_self, _members, _isJoined) = (changed.Self, changed.Members, true);
        if (changed.Left.Count > 0 && changed.Reason is not V1.GroupReason.Leave) _telemetry.ReportLost(changed);
        _handler.OnMembersChanged(changed);
        BecomeAvailableIfPossible();
    }

    private void OnDisconnected(string cause)
    {
        _isJoined = false;
        BeginGap(InstanceGap.Disconnected, cause);
    }

    private void OnQuorate()
    {
        _isQuorate = true;
        BecomeAvailableIfPossible();
    }

    private void OnInquorate(InstanceGap gap, string cause)
    {
        _isQuorate = false;
        BeginGap(gap, cause);
    }

    private void OnOverflow()
    {
        BeginGap(InstanceGap.Overflow, "This instance processed its messages too slowly, and has discarded them.");
        BecomeAvailableIfPossible();
    }

    private void BeginGap(InstanceGap gap, string cause)
    {
        _isAvailable = false;
        if (_outage is null) _telemetry.ReportGap(gap, cause);
        _outage = _outage is { } earlier ? earlier with { Cause = cause } : new Outage(gap, cause, Time.GetTimestamp());
        _firstOutcome.TrySetResult();
        _handler.OnGap(gap);
    }

    private void BecomeAvailableIfPossible()
    {
        if (!_isJoined || !_isQuorate) return;
        if (_outage is { } outage)
        {
            _telemetry.ReportGapEnded(Time.GetElapsedTime(outage.Since));
            _handler.OnGapEnded(outage.Gap);
        }
        (_isAvailable, _outage) = (true, null);
        _firstOutcome.TrySetResult();
    }

    private sealed record Outage(InstanceGap Gap, string Cause, long Since);
}
