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
    private readonly InstanceOutbox _outbox;
    private readonly HeldMessages _held;
    private readonly JudgedViews _judged = new();
    private readonly PendingDeliveries _deliveries;
    private readonly TimeSpan _sendTimeout;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _firstOutcome = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<PendingDelivery> _processed = [];   // Belongs to the inbox's worker.
    private Task _loops = Task.CompletedTask;
    private volatile ProcessGroup? _group;
    private volatile Outage? _outage;
    private volatile bool _isJoined;
    private volatile IReadOnlyList<Member> _members = [];
    private volatile bool _hasConcurrentSenders;
    private Member _self;   // This field and those below belong to the inbox's worker.
    private bool _isQuorate;
    private Task? _awaitedProbe;

    public InstanceGroup(
        MembershipClient client, string name, IInstanceGroupHandler handler, ILogger logger, long inboxBytesMax, TimeSpan sendTimeout)
    {
        (_client, Name, _handler, _sendTimeout) = (client, name, handler, sendTimeout);
        _telemetry = new InstanceGroupTelemetry(name, logger);
        _stream = client.CreateGroupStream(client.Options.Label, DefaultLease);
        _inbox = new InstanceInbox(inboxBytesMax, Process, CompleteProcessed, CompleteDiscarded, OnOverflow);
        _outbox = new InstanceOutbox(_stream, Send);
        _held = new HeldMessages(_outbox);
        _deliveries = new PendingDeliveries(Time, sendTimeout, Abandon);
    }

    public string Name { get; }

    public TimeProvider Time => _client.Options.TimeProvider;

    public bool IsJoined => _isJoined;

    /// <summary>Whether this instance is a member of the group, in a partition with quorum.</summary>
    public bool IsAvailable => _held.IsOpen;

    /// <summary>Whether a gap has begun and not ended. Unlike <see cref="IsAvailable"/>, this does not cover the first join.</summary>
    public bool IsInGap => _outage is not null;

    /// <summary>The cause of the current gap, or null.</summary>
    public string? Obstacle => _outage?.Cause;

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

    /// <summary>Sends a message, which is copied at once. The task completes when this instance has processed it with quorum.</summary>
    /// <remarks>During a gap, the message waits for its end.</remarks>
    /// <exception cref="GroupSendException">The send failed or timed out.</exception>
    public Task SendAsync(InstanceMessageWriter message)
    {
        var delivery = Number(message, out bool isAlone);
        if (!_held.TryHold(delivery, message.Written)) _outbox.Add(delivery, message.Written, !isAlone || _hasConcurrentSenders);
        return delivery.Task;
    }

    /// <summary>Completes when this instance has processed every message that was acknowledged before the call. Needs a join.</summary>
    /// <exception cref="GroupSendException">The probe failed or timed out.</exception>
    public Task ProbeAsync()
    {
        using var probe = InstanceMessageWriter.Begin(InstanceMessageReader.ProbeKind);
        var delivery = Number(probe, out bool isAlone);
        _outbox.Add(delivery, probe.Written, expectsMore: !isAlone || _hasConcurrentSenders);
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
        _held.Close();
        _outbox.Flush();
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _loops.ConfigureAwait(false);
        await _stream.DisposeAsync().ConfigureAwait(false);
        _deliveries.Dispose();
        _firstOutcome.TrySetResult();
    }

    private async Task WaitForFirstOutcomeAsync()
    {
        await _firstOutcome.Task.WaitAsync(_client.Options.CallTimeout, Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Queue(() =>
        {
            if (!IsAvailable && !IsInGap) BeginGap(InstanceGap.Disconnected, "The daemon has not answered.");
        });
    }

    private PendingDelivery Number(InstanceMessageWriter message, out bool isAlone)
    {
        var delivery = _deliveries.Add(out isAlone);
        BinaryPrimitives.WriteInt64LittleEndian(message.Written.Span, delivery.Number);
        return delivery;
    }

    private void Send(ReadOnlyMemory<byte> payload, ReadOnlySpan<PendingDelivery> deliveries)
    {
        try
        {
            var send = _group!.BeginSend(payload, V1.DeliveryLevel.Agreed);   // The outbox gets nothing before the first join.
            foreach (var delivery in deliveries) delivery.Send = send;
            _telemetry.RecordSent(deliveries.Length);
        }
        catch (Exception refused) when (refused is GroupSendException or ObjectDisposedException)
        {
            foreach (var delivery in deliveries)
            {
                _telemetry.RecordSendFailure();
                _deliveries.Remove(delivery.Number)?.Fail(refused as GroupSendException
                    ?? new GroupSendException(MembershipReason.Unavailable, false, $"{Name} was left.", refused));
            }
        }
    }

    private GroupSendException Abandon(PendingDelivery delivery)
    {
        _telemetry.RecordSendFailure();
        if (delivery.Send?.Task.Exception?.InnerException is GroupSendException failure) return failure;
        bool isUnsent = _held.TryWithdraw(delivery) || (delivery.Send is { } send && _stream.TryWithdrawSend(send));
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
            if (ended is not null) await ended.DisposeAsync().ConfigureAwait(false);
            await foreach (var update in group.ReadInPlaceAsync(Receive, _stopping.Token).ConfigureAwait(false))
            {
                if (update is GroupUpdate.Interrupted interrupted) Queue(() => OnDisconnected(interrupted.Cause.Cause));
                if (update is not GroupUpdate.MembersChanged changed) continue;
                Queue(() => OnMembersChanged(changed));

                // The messages that waited for a partition follow at once. None may count before the instance knows its side.
                if (changed.Reason is V1.GroupReason.NodeDown)
                    await _judged.WaitAsync(changed.ViewNumber, _stopping.Token).ConfigureAwait(false);
            }
        }
        catch (Exception failure)
        {
            Queue(() => OnDisconnected((failure as MembershipException)?.Cause ?? failure.Message));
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
                _judged.OnJudged(cluster.IsCurrent ? cluster.ViewNumber : null);
            }
        }
        catch (Exception failure)
        {
            Queue(() => OnInquorate(InstanceGap.Disconnected, failure.Message));
            _judged.OnJudged(null);
        }
    }

    private void Receive(MessageInPlace message) => InstanceOutbox.Unpack(message.Sender, message.Payload, _inbox);

    private void Queue(Action change)
    {
        if (!_stopping.IsCancellationRequested) _inbox.Add(new InboxItem(default, null, change));
    }

    private void Process(InboxItem item)
    {
        try
        {
            if (item.Change is { } change) change();
            else if (new InstanceMessageReader(item.Message) is { Kind: not InstanceMessageReader.ProbeKind } message)
                _handler.OnMessage(item.Sender, item.Sender == _self, message);
        }
        catch (Exception failure)
        {
            _telemetry.ReportUnprocessed(item.Sender, failure);
        }
        if (item.Message is null) return;
        _telemetry.RecordReceived();
        if (TakeDelivery(item) is not { } delivery) return;
        if (IsAvailable || item.Message[sizeof(long)] == InstanceMessageReader.ProbeKind) _processed.Add(delivery);
        else
        {
            _telemetry.RecordSendFailure();
            delivery.Fail(new GroupSendException(
                MembershipReason.NotPossibleNow, true, $"Sending to {Name}: the message may have reached only some instances. {Obstacle}"));
        }
    }

    // Senders that resume together send their next messages in one batch.
    private void CompleteProcessed()
    {
        if (_processed.Count > 0) _hasConcurrentSenders = _processed.Count > 1;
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
        if (changed.Left.Contains(_self)) OnDisconnected("The daemon is stopping.");
        if (changed.Left.Count > 0 && changed.Reason is not V1.GroupReason.Leave) _telemetry.ReportLost(changed);
        _handler.OnMembersChanged(changed);
        BecomeAvailableIfPossible();
    }

    private void OnDisconnected(string cause)
    {
        (_isJoined, _awaitedProbe) = (false, null);
        BeginGap(InstanceGap.Disconnected, cause);
    }

    private void OnQuorate()
    {
        // The group's stream may have lost its connection too without having noticed. Then only a probe shows that it works.
        if (!_isQuorate && _isJoined && IsInGap) _ = EndGapAfterProbeAsync();
        _isQuorate = true;
        BecomeAvailableIfPossible();
    }

    private async Task EndGapAfterProbeAsync()
    {
        if (_stopping.IsCancellationRequested) return;
        var probe = _awaitedProbe = ProbeAsync();
        await probe.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!probe.IsCompletedSuccessfully) await Task.Delay(_client.Options.ReconnectDelayMax, Time).ConfigureAwait(false);
        Queue(() =>
        {
            if (_awaitedProbe != probe) return;
            _awaitedProbe = null;
            if (probe.IsCompletedSuccessfully) BecomeAvailableIfPossible();
            else _ = EndGapAfterProbeAsync();
        });
    }

    private void OnInquorate(InstanceGap gap, string cause)
    {
        (_isQuorate, _awaitedProbe) = (false, null);
        BeginGap(gap, cause);
    }

    private void OnOverflow()
    {
        BeginGap(InstanceGap.Overflow, "This instance processed its messages too slowly, and has discarded them.");
        BecomeAvailableIfPossible();
    }

    private void BeginGap(InstanceGap gap, string cause)
    {
        _held.Close();
        if (_outage is null) _telemetry.ReportGap(gap, cause);
        _outage = _outage is { } earlier ? earlier with { Cause = cause } : new Outage(gap, cause, Time.GetTimestamp());
        _firstOutcome.TrySetResult();
        _handler.OnGap(gap);
    }

    private void BecomeAvailableIfPossible()
    {
        if (!_isJoined || !_isQuorate || _awaitedProbe is not null || _stopping.IsCancellationRequested) return;
        if (_outage is { } outage)
        {
            _telemetry.ReportGapEnded(Time.GetElapsedTime(outage.Since));
            _handler.OnGapEnded(outage.Gap);
        }
        _outage = null;
        _held.Open();
        _firstOutcome.TrySetResult();
    }

    private sealed record Outage(InstanceGap Gap, string Cause, long Since);
}
