using Membership.Links;
using Membership.Replication;

namespace Membership.Daemon.Timeline;

/// <summary>One step in the fencing of a node. The event history and the fencing history are both built from these.</summary>
/// <param name="Node">The target.</param>
/// <param name="Code">One of the stable codes below.</param>
/// <param name="Text">A sentence that contains only node names and fixed words.</param>
/// <param name="Detail">The reason or the evidence. It may quote a fence device.</param>
internal sealed record FencingEvent(NodeId Node, string Code, string Text, string Detail)
{
    public const string Started = "started";

    // The results of an operation.
    public const string Off = "off";
    public const string Failed = "failed";
    public const string TimedOut = "timed-out";
    public const string Cancelled = "cancelled";
    public const string Unknown = "unknown";

    // Events that can follow an operation, or happen without one.
    public const string ConfirmedOff = "confirmed-off";
    public const string ConfirmedDown = "confirmed-down";
    public const string WatchdogReset = "watchdog-reset";
    public const string PoweredOn = "powered-on";

    /// <summary>For the start or result of an operation, the log position of its decision. Otherwise null.</summary>
    public LogPosition? DecidedAt { get; init; }

    /// <summary>For the start of an operation, the name of the member that executes it.</summary>
    public string Executor { get; init; } = "";

    /// <summary>For an event without <see cref="DecidedAt"/>, the id of the target's absence; 0 if it is not known.</summary>
    public ulong AbsenceId { get; init; }

    /// <summary>The event happened while this daemon was not a member of the primary view.</summary>
    public bool IsLate { get; init; }

    /// <summary>The step is the result of an attempt, of which there is exactly one.</summary>
    public bool IsResult => DecidedAt is not null && Code is not (Started or Cancelled);
}
