using System.Diagnostics;
using System.Globalization;

namespace Membership.Cpg;

/// <summary>
/// Error codes and messages for rejected group requests, shared by all code that serves sessions. The codes are part of the public API.
/// </summary>
public static class GroupRejection
{
    /// <summary>The error code for an invalid group name. <see cref="GroupName.Validate"/> supplies the message.</summary>
    public const string InvalidNameCode = "GROUP_NAME";

    /// <summary>The error code for a handle that the session already uses for another group.</summary>
    public const string HandleInUseCode = "HANDLE_IN_USE";

    /// <summary>The error code for a session that has reached its maximum number of groups.</summary>
    public const string GroupLimitCode = "GROUPS_LIMIT";

    /// <summary>The maximum number of groups per session, including pending joins and leaves.</summary>
    public const int SessionGroupsMax = 4096;

    /// <summary>Formats the message for <see cref="HandleInUseCode"/>.</summary>
    /// <param name="handle">The handle that the client chose.</param>
    /// <param name="group">The group that uses the handle. Its name was validated on join, so it needs no escaping.</param>
    public static string FormatHandleInUseMessage(uint handle, string group) =>
        string.Create(CultureInfo.InvariantCulture, $"handle {handle} is already in use for group \"{group}\". Choose another handle.");

    /// <summary>The message for <see cref="GroupLimitCode"/>.</summary>
    public static string GroupsLimitMessage { get; } =
        string.Create(
            CultureInfo.InvariantCulture,
            $"the session has reached the limit of {SessionGroupsMax} groups. Leave a group, or open another session.");

    /// <summary>Returns the error code for a rejected request.</summary>
    public static string GetErrorCode(GroupRequestStatus status) => status switch
    {
        GroupRequestStatus.BadName => InvalidNameCode,
        GroupRequestStatus.AlreadyJoined => "ALREADY_JOINED",
        GroupRequestStatus.NotJoined => "NOT_JOINED",
        GroupRequestStatus.TooLarge => "MESSAGE_TOO_LARGE",
        GroupRequestStatus.NotRunning => "NODE_LEAVING",
        GroupRequestStatus.LimitReached => "MEMBERSHIPS_LIMIT",
        _ => throw new UnreachableException($"status {status} has no error code"),
    };

    /// <summary>Returns the error message for a rejected request: the cause and the next step.</summary>
    public static string GetMessage(GroupRequestStatus status) => status switch
    {
        GroupRequestStatus.BadName => "the group name is invalid.",
        GroupRequestStatus.AlreadyJoined =>
            "the session is already in the group, or its leave is still pending. Wait for the leave event, or join from another session.",
        GroupRequestStatus.NotJoined =>
            "the session has not joined a group with this handle, or is leaving that group. Join the group first.",
        GroupRequestStatus.TooLarge => "the message is too large.",
        GroupRequestStatus.NotRunning => "the node is leaving the cluster. Use another node.",
        GroupRequestStatus.LimitReached => "this node has reached its limit of group memberships. Leave some groups, or use another node.",
        _ => throw new UnreachableException($"status {status} has no error message"),
    };
}
