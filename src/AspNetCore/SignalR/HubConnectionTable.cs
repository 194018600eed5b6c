using System.Runtime.InteropServices;

namespace Membership.AspNetCore.SignalR;

/// <summary>This instance's connections by id, by group and by user. No instance knows the connections of another.</summary>
internal sealed class HubConnectionTable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, BufferedHubConnection> _connections = new(StringComparer.Ordinal);
    private readonly Dictionary<string, HashSet<BufferedHubConnection>> _groups = new(StringComparer.Ordinal);
    private readonly Dictionary<string, HashSet<BufferedHubConnection>> _users = new(StringComparer.Ordinal);
    private volatile bool _isMuted;

    /// <summary>Whether the connections may have missed a message. They then get no other until they are closed.</summary>
    public bool IsMuted { get => _isMuted; set => _isMuted = value; }

    public void Add(BufferedHubConnection connection)
    {
        lock (_gate)
        {
            _connections.Add(connection.Id, connection);
            if (connection.User is { } user) AddTo(_users, user, connection);
        }
    }

    public BufferedHubConnection? Remove(string id)
    {
        lock (_gate)
        {
            if (!_connections.Remove(id, out var connection)) return null;
            if (connection.User is { } user) RemoveFrom(_users, user, connection);
            foreach (string group in connection.Groups) RemoveFrom(_groups, group, connection);
            return connection;
        }
    }

    public BufferedHubConnection? Find(string id)
    {
        lock (_gate) return _connections.GetValueOrDefault(id);
    }

    public BufferedHubConnection? FindUnmuted(string id) => _isMuted ? null : Find(id);

    /// <summary>Adds a connection to a group or removes it. Returns false if the connection is not local.</summary>
    public bool ChangeGroup(HubMessageKind change, string id, string group)
    {
        lock (_gate)
        {
            if (!_connections.TryGetValue(id, out var connection)) return false;
            if (change is HubMessageKind.AddToGroup && connection.Groups.Add(group)) AddTo(_groups, group, connection);
            if (change is HubMessageKind.RemoveFromGroup && connection.Groups.Remove(group)) RemoveFrom(_groups, group, connection);
            return true;
        }
    }

    /// <summary>Appends the receivers of a message to a list. A connection appears once for each target that it matches.</summary>
    public void Select(HubMessageKind kind, string[] targets, List<BufferedHubConnection> receivers)
    {
        lock (_gate)
        {
            if (kind is HubMessageKind.ToAll) receivers.AddRange(_connections.Values);
            foreach (string target in targets)
            {
                if (kind is HubMessageKind.ToConnections)
                {
                    if (_connections.TryGetValue(target, out var connection)) receivers.Add(connection);
                }
                else if ((kind is HubMessageKind.ToGroups ? _groups : _users).TryGetValue(target, out var members))
                    receivers.AddRange(members);
            }
        }
    }

    private static void AddTo(Dictionary<string, HashSet<BufferedHubConnection>> index, string name, BufferedHubConnection connection) =>
        (CollectionsMarshal.GetValueRefOrAddDefault(index, name, out _) ??= []).Add(connection);

    private static void RemoveFrom(Dictionary<string, HashSet<BufferedHubConnection>> index, string name, BufferedHubConnection connection)
    {
        var members = index[name];
        members.Remove(connection);
        if (members.Count == 0) index.Remove(name);
    }
}
