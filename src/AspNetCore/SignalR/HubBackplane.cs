using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.SignalR;

/// <summary>Connects the instances of one hub. Every instance receives every message, and selects its own connections.</summary>
internal sealed class HubBackplane : IInstanceGroupHandler, IAsyncDisposable
{
    private readonly MembershipBackplaneOptions _options;
    private readonly IHubProtocol[] _protocols;
    private readonly HubTelemetry _telemetry;
    private readonly HubConnectionTable _connections = new();
    private readonly List<BufferedHubConnection> _receivers = [];   // Belongs to the handler's methods.
    private ITimer? _strandedTimer;

    public HubBackplane(MembershipClient client, string name, IHubProtocol[] protocols, MembershipBackplaneOptions options, ILogger logger)
    {
        (_options, _protocols) = (options, protocols);
        _telemetry = new HubTelemetry(name, logger);
        Group = new InstanceGroup(client, name, this, logger, options.InstanceBacklogBytesMax, options.SendTimeout);
        Results = new ClientResultExchange(Group, _connections, protocols, _telemetry);
        Group.Start();
    }

    public InstanceGroup Group { get; }

    public ClientResultExchange Results { get; }

    public async Task AddConnectionAsync(HubConnectionContext context)
    {
        await Group.Started.ConfigureAwait(false);
        _connections.Add(new BufferedHubConnection(context, _options.ConnectionBacklogBytesMax, _telemetry, Group.Time));
    }

    public void RemoveConnection(string id)
    {
        if (_connections.Remove(id) is not { } connection) return;
        connection.Discard();
        Results.OnDisconnected(connection);
    }

    public bool TryTurnAway(string id, Exception cause)
    {
        if (_connections.Find(id) is not { } connection) return false;
        _telemetry.ReportSetupFailure(id, cause);
        connection.Close("setup_failed");
        return true;
    }

    public Task SendToConnectionAsync(string id, string method, object?[] arguments, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(id);
        if (cancellationToken.IsCancellationRequested) return Task.FromCanceled(cancellationToken);
        return _connections.FindUnmuted(id) is { } local
            ? local.WriteAsync(new InvocationMessage(method, arguments)).WaitAsync(cancellationToken)
            : SendAsync(HubMessageKind.ToConnections, [id], [], method, arguments, cancellationToken);
    }

    public Task SendAsync(
        HubMessageKind kind, IReadOnlyList<string> targets, IReadOnlyList<string> excluded, string method, object?[] arguments,
        CancellationToken cancellationToken)
    {
        ThrowIfAnyIsNull(targets);
        ThrowIfAnyIsNull(excluded);
        if (cancellationToken.IsCancellationRequested) return Task.FromCanceled(cancellationToken);
        if (targets.Count == 0 && kind is not HubMessageKind.ToAll) return Task.CompletedTask;
        using var message = InstanceMessageWriter.Begin((byte)kind);
        message.WriteStrings(targets);
        message.WriteStrings(excluded);
        message.WritePayloads(new InvocationMessage(method, arguments), _protocols);
        return Group.SendAsync(message).WaitAsync(cancellationToken);
    }

    /// <summary>Even a local change is ordered with the messages, so that no earlier message or change can overtake it.</summary>
    public Task ChangeGroupAsync(HubMessageKind change, string connectionId, string groupName, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(connectionId);
        ArgumentNullException.ThrowIfNull(groupName);
        if (cancellationToken.IsCancellationRequested) return Task.FromCanceled(cancellationToken);
        // Hubs add new connections to groups, which needs no other instance.
        if (!Group.IsAvailable && _connections.ChangeGroup(change, connectionId, groupName)) return Task.CompletedTask;
        using var message = InstanceMessageWriter.Begin((byte)change);
        message.WriteString(connectionId);
        message.WriteString(groupName);
        return CompleteChangeAsync(Group.SendAsync(message)).WaitAsync(cancellationToken);

        async Task CompleteChangeAsync(Task delivery)
        {
            try
            {
                await delivery.ConfigureAwait(false);
            }
            catch (GroupSendException) when (_connections.Find(connectionId) is not null)
            {
                _connections.ChangeGroup(change, connectionId, groupName);
            }
        }
    }

    public void OnMessage(Member sender, bool isOwn, InstanceMessageReader message)
    {
        var kind = (HubMessageKind)message.Kind;
        switch (kind)
        {
            case HubMessageKind.ToAll or HubMessageKind.ToConnections or HubMessageKind.ToGroups or HubMessageKind.ToUsers:
                FanOut(kind, message);
                break;
            case HubMessageKind.AddToGroup or HubMessageKind.RemoveFromGroup:
                _connections.ChangeGroup(kind, message.ReadString(), message.ReadString());
                break;
            case >= HubMessageKind.Invoke and <= HubMessageKind.Discarded:
                Results.OnMessage(sender, isOwn, message);
                break;
            default:
                throw new InvalidDataException($"The message kind {message.Kind} is unknown to this version.");
        }
    }

    public void OnMembersChanged(GroupUpdate.MembersChanged changed) => Results.OnInstancesLeft(changed.Left);

    public void OnGap(InstanceGap gap)
    {
        Results.OnAnswersLost();
        if (gap is InstanceGap.Overflow)
        {
            Results.AnnounceDiscarded();
            CloseAll("overflow");
        }
        else if (_options.ClosesConnectionsAfterGap)
        {
            // A connection that was closed at once would come straight back. Readiness fails after the same time.
            var grace = MembershipHealthProbe.GracePeriod;
            _connections.IsMuted = true;
            _strandedTimer ??= Group.Time.CreateTimer(_ => CloseAll("gap"), null, grace, grace);
        }
    }

    public void OnGapEnded(InstanceGap gap)
    {
        if (_strandedTimer is null) return;
        _strandedTimer.Dispose();
        CloseAll("gap");
        (_strandedTimer, _connections.IsMuted) = (null, false);
    }

    public async ValueTask DisposeAsync()
    {
        await Group.DisposeAsync().ConfigureAwait(false);
        _strandedTimer?.Dispose();
        Results.OnAnswersLost();
    }

    private static void ThrowIfAnyIsNull(IReadOnlyList<string> names)
    {
        ArgumentNullException.ThrowIfNull(names);
        for (int index = 0; index < names.Count; index++)
        {
            if (names[index] is null) throw new ArgumentNullException(nameof(names), "A connection id, group name or user id is null.");
        }
    }

    private void FanOut(HubMessageKind kind, InstanceMessageReader message)
    {
        if (_connections.IsMuted) return;
        try
        {
            _connections.Select(kind, message.ReadStrings(), _receivers);
            if (_receivers.Count == 0) return;
            var excluded = message.ReadStrings() is { Length: > 0 } ids ? ids.ToHashSet(StringComparer.Ordinal) : null;
            var payloads = message.ReadPayloads();
            foreach (var receiver in _receivers)
            {
                if (excluded?.Contains(receiver.Id) is not true) receiver.Post(payloads, message.Size);
            }
        }
        finally
        {
            _receivers.Clear();
        }
    }

    private void CloseAll(string reason)
    {
        List<BufferedHubConnection> all = [];
        _connections.Select(HubMessageKind.ToAll, [], all);
        if (all.Count > 0) _telemetry.ReportClosingAll(all.Count);
        foreach (var connection in all) connection.Close(reason);
    }
}
