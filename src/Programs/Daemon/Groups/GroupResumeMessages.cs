using System.Globalization;
using Grpc.Core;
using Membership.Daemon.Streams;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>
/// Builds the messages about group log positions: where a disconnected client can resume, and why a requested position is unavailable.
/// </summary>
internal static class GroupResumeMessages
{
    /// <summary>Instructions for a disconnected session's client on how to recover the events that it missed.</summary>
    public const string SessionRecoveryText =
        "Open a new session and rejoin. To read a group's missed events, call WatchGroup with payloads after that position, "
        + "and read up to the position of your new join.";

    /// <summary>Recovery instructions for a client that did not receive the Cut event and therefore has no resume position.</summary>
    public const string SessionRecoveryTextWithoutPosition =
        "Open a new session and rejoin. To read a group's missed events, call WatchGroup with payloads after the position of the last "
        + "event received, and read up to the position of your new join.";

    /// <summary>
    /// Returns the position at which a disconnected client can resume, and a sentence that describes which events it missed.
    /// </summary>
    public static (long Resume, string Missed) GetResumePoint(GroupEventLog log, GroupEventLogReader reader)
    {
        var last = reader.Position;
        var resume = reader.IsOverrun ? Math.Max(last, log.GetOldestResumablePosition()) : last;
        var missed = string.Create(CultureInfo.InvariantCulture, $"Events after position {last} were not delivered to the client");
        return resume == last
            ? (resume, $"{missed}.")
            : (resume,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{missed}. Events up to position {resume} have been overwritten; later events are still available."));
    }

    /// <summary>Creates the error that explains why a watch cannot resume after the requested position.</summary>
    /// <param name="log">The log of recent group events.</param>
    /// <param name="request">The rejected watch request.</param>
    /// <param name="incarnationId">The incarnation id of this daemon.</param>
    /// <param name="lastPosition">The position of the last event at the time of the request.</param>
    /// <param name="recordedAfter">
    /// The position after which all events of the group were logged, or null if the group is not being recorded.
    /// </param>
    public static RpcException CreateResumeError(
        GroupEventLog log, Proto.WatchGroupRequest request, string incarnationId, long lastPosition, long? recordedAfter)
    {
        var after = request.AfterPosition;
        var isSameIncarnation = request.Boot.Length == 0 || request.Boot == incarnationId;
        var oldest = recordedAfter is { } recorded && isSameIncarnation ? Math.Max(recorded, log.GetOldestResumablePosition()) : 0;
        var group = Printable.Quote(request.Group);
        var nextStep = oldest > 0
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"The oldest resumable position is {oldest}. Restart the watch with after_position {oldest}, "
                + $"or with 0 for new events only.")
            : "No earlier position can be resumed. Restart the watch with after_position 0 for new events only.";
        if (!isSameIncarnation)
            return PositionGoneError(
                $"position {after} of group {group} belongs to daemon incarnation {Printable.Quote(request.Boot)}, "
                + $"but the current incarnation is {incarnationId}. Positions reset when the daemon restarts, "
                + $"and the events in between are unknown. {nextStep}");
        if (after > (ulong)lastPosition)
        {
            return ApiErrors.OutOfRange(
                "POSITION_AHEAD",
                $"position {after} is ahead of the last position, {lastPosition}. Positions reset when the daemon restarts. {nextStep}",
                ("last_position", Format(lastPosition)),
                ("oldest_position", Format(oldest)));
        }
        return recordedAfter is { } from && after >= (ulong)from
            ? PositionGoneError($"events of group {group} after position {after} are no longer available. {nextStep}")
            : PositionGoneError(
                $"group {group} was not recorded continuously since position {after}, because for some time no client of this daemon was a "
                + $"member or watching it. {nextStep}");

        RpcException PositionGoneError(string message) =>
            ApiErrors.OutOfRange("POSITION_GONE", message, ("oldest_position", Format(oldest)));
    }

    private static string Format(long value) => value.ToString(CultureInfo.InvariantCulture);
}
