using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Options;

namespace Membership.AspNetCore.SignalR;

/// <summary>Adapts a <see cref="HubBackplane"/> to SignalR.</summary>
internal sealed class MembershipHubLifetimeManager<THub> : HubLifetimeManager<THub> where THub : Hub
{
    private readonly HubBackplane _backplane;

    public MembershipHubLifetimeManager(
        HubBackplaneSet backplanes, IHubProtocolResolver resolver, IOptions<HubOptions> allHubs, IOptions<HubOptions<THub>> thisHub)
    {
        var supported = thisHub.Value.SupportedProtocols ?? allHubs.Value.SupportedProtocols;
        var protocols = resolver.AllProtocols.Where(each => supported?.Contains(each.Name, StringComparer.OrdinalIgnoreCase) is not false);
        _backplane = backplanes.Add(typeof(THub), [.. protocols]);
    }

    public override Task OnConnectedAsync(HubConnectionContext connection) => _backplane.AddConnectionAsync(connection);

    public override Task OnDisconnectedAsync(HubConnectionContext connection)
    {
        _backplane.RemoveConnection(connection.ConnectionId);
        return Task.CompletedTask;
    }

    public override Task SendAllAsync(string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        _backplane.SendAsync(HubMessageKind.ToAll, [], [], methodName, args, cancellationToken);

    public override Task SendAllExceptAsync(
        string methodName, object?[] args, IReadOnlyList<string> excludedConnectionIds, CancellationToken cancellationToken = default) =>
        _backplane.SendAsync(HubMessageKind.ToAll, [], excludedConnectionIds, methodName, args, cancellationToken);

    public override Task SendConnectionAsync(
        string connectionId, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        _backplane.SendToConnectionAsync(connectionId, methodName, args, cancellationToken);

    public override Task SendConnectionsAsync(
        IReadOnlyList<string> connectionIds, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        _backplane.SendAsync(HubMessageKind.ToConnections, connectionIds, [], methodName, args, cancellationToken);

    public override Task SendGroupAsync(
        string groupName, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        _backplane.SendAsync(HubMessageKind.ToGroups, [groupName], [], methodName, args, cancellationToken);

    public override Task SendGroupsAsync(
        IReadOnlyList<string> groupNames, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        _backplane.SendAsync(HubMessageKind.ToGroups, groupNames, [], methodName, args, cancellationToken);

    public override Task SendGroupExceptAsync(
        string groupName, string methodName, object?[] args, IReadOnlyList<string> excludedConnectionIds,
        CancellationToken cancellationToken = default) =>
        _backplane.SendAsync(HubMessageKind.ToGroups, [groupName], excludedConnectionIds, methodName, args, cancellationToken);

    public override Task SendUserAsync(string userId, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        _backplane.SendAsync(HubMessageKind.ToUsers, [userId], [], methodName, args, cancellationToken);

    public override Task SendUsersAsync(
        IReadOnlyList<string> userIds, string methodName, object?[] args, CancellationToken cancellationToken = default) =>
        _backplane.SendAsync(HubMessageKind.ToUsers, userIds, [], methodName, args, cancellationToken);

    public override Task AddToGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken = default) =>
        _backplane.ChangeGroupAsync(HubMessageKind.AddToGroup, connectionId, groupName, cancellationToken);

    public override Task RemoveFromGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken = default) =>
        _backplane.ChangeGroupAsync(HubMessageKind.RemoveFromGroup, connectionId, groupName, cancellationToken);

    public override Task<T> InvokeConnectionAsync<T>(
        string connectionId, string methodName, object?[] args, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(connectionId);
        return _backplane.Results.InvokeAsync<T>(connectionId, methodName, args, cancellationToken);
    }

    public override Task SetConnectionResultAsync(string connectionId, CompletionMessage result)
    {
        _backplane.Results.SetResult(connectionId, result);
        return Task.CompletedTask;
    }

    public override bool TryGetReturnType(string invocationId, [NotNullWhen(true)] out Type? type) =>
        (type = _backplane.Results.FindReturnType(invocationId)) is not null;
}
