using System.Globalization;
using Grpc.Core;
using Membership.Daemon.Streams;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>Builds the messages about group log positions: where a disconnected client can resume, and why a requested position is unavailable.</summary>
internal static class GroupResumption
{
    /// <summary>Instructions for a disconnected session's client on how to recover the events that it missed.</summary>
    public const string SessionGoesOn =
        "Open a new session and rejoin. To read a group's missed events, call WatchGroup with payloads after that position, and read up to the position of your new join.";

    /// <summary>Recovery instructions for a client that did not receive the Cut event and therefore has no resume position.</summary>
    public const string SessionGoesOnWithoutCut =
        "Open a new session and rejoin. To read a group's missed events, call WatchGroup with payloads after the position of the last event received, and read up to the position of your new join.";

    /// <summary>Returns the position at which a disconnected client can resume, and a sentence that describes which events it missed.</summary>
    public static (long Resume, string Missed) AfterCut(GroupLog log, GroupReader reader)
    {
        var last = reader.Position;
        var resume = reader.IsOvertaken ? Math.Max(last, log.OldestResumable()) : last;
        var missed = string.Create(CultureInfo.InvariantCulture, $"Events after position {last} were not delivered to the client");
        return resume == last
            ? (resume, $"{missed}.")
            : (resume, string.Create(CultureInfo.InvariantCulture, $"{missed}. Events up to position {resume} have been overwritten; later events are still available."));
    }

    /// <summary>Creates the error that explains why a watch cannot resume after the requested position.</summary>
    /// <param name="log">The log of recent group events.</param>
    /// <param name="request">The rejected watch request.</param>
    /// <param name="boot">The incarnation id of this daemon.</param>
    /// <param name="lastPosition">The position of the last event at the time of the request.</param>
    /// <param name="recordedAfter">The position after which all events of the group were logged, or null if the group is not being recorded.</param>
    public static RpcException Refusal(GroupLog log, Proto.WatchGroupRequest request, string boot, long lastPosition, long? recordedAfter)
    {
        var after = request.AfterPosition;
        var isOfThisBoot = request.Boot.Length == 0 || request.Boot == boot;
        var oldest = recordedAfter is { } recorded && isOfThisBoot ? Math.Max(recorded, log.OldestResumable()) : 0;
        var group = Printable.Value(request.Group);
        var then = oldest > 0
            ? string.Create(CultureInfo.InvariantCulture, $"The oldest resumable position is {oldest}. Restart the watch with after_position {oldest}, or with 0 for new events only.")
            : "No earlier position can be resumed. Restart the watch with after_position 0 for new events only.";
        if (!isOfThisBoot)
            return Gone($"position {after} of group {group} belongs to daemon incarnation {Printable.Value(request.Boot)}, but the current incarnation is {boot}. Positions reset when the daemon restarts, and the events in between are unknown. {then}");
        if (after > (ulong)lastPosition)
        {
            return ApiErrors.OutOfRange(
                "POSITION_AHEAD",
                $"position {after} is ahead of the last position, {lastPosition}. Positions reset when the daemon restarts. {then}",
                ("last_position", Text(lastPosition)),
                ("oldest_position", Text(oldest)));
        }
        return recordedAfter is { } from && after >= (ulong)from
            ? Gone($"events of group {group} after position {after} are no longer available. {then}")
            : Gone($"group {group} was not recorded continuously since position {after}, because for some time no client of this daemon was a member or watching it. {then}");

        RpcException Gone(string message) => ApiErrors.OutOfRange("POSITION_GONE", message, ("oldest_position", Text(oldest)));
    }

    private static string Text(long value) => value.ToString(CultureInfo.InvariantCulture);
}
