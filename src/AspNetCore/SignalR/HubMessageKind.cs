namespace Membership.AspNetCore.SignalR;

/// <summary>The kinds of messages between the instances of a hub. A payload is a protocol's name and a message in that protocol.</summary>
internal enum HubMessageKind : byte
{
    /// <summary>This kind and the next three have a list of targets, a list of excluded connections, and payloads.</summary>
    ToAll = 1,
    ToConnections = 2,
    ToGroups = 3,
    ToUsers = 4,

    /// <summary>This kind and the next have a connection id and a group name.</summary>
    AddToGroup = 5,
    RemoveFromGroup = 6,

    /// <summary>An invocation id, a connection id and payloads.</summary>
    Invoke = 7,

    /// <summary>An invocation id and one payload.</summary>
    Result = 8,

    /// <summary>An invocation id, whose connection the sender does not have, or no longer has.</summary>
    NoConnection = 9,

    /// <summary>An invocation id, whose caller no longer waits.</summary>
    Cancel = 10,

    /// <summary>An empty string. The sender has discarded messages, and will not answer earlier invocations.</summary>
    Discarded = 11,
}
