using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>One run of a service's stop command.</summary>
/// <param name="How">How the command exited.</param>
/// <param name="IsLast">The stop timeout or the lease has expired.</param>
/// <param name="RanBeforeStart">The status reported a running service before the start, so it may report that whatever the truth is.</param>
internal readonly record struct StopAttempt(ExitStatus How, bool IsLast, bool RanBeforeStart);
