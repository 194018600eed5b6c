using Membership.Keeper.Processes;

namespace Membership.Keeper.Services;

/// <summary>One run of a service's stop command.</summary>
/// <param name="Exit">The exit status of the stop command.</param>
/// <param name="IsLastAttempt">Whether the stop timeout or the lease has expired.</param>
/// <param name="RanBeforeStart">
/// Whether the status reported "running" even before the start. Such a status may always report that, so it cannot confirm a stop.
/// </param>
internal readonly record struct StopAttempt(ExitStatus Exit, bool IsLastAttempt, bool RanBeforeStart);
