namespace Membership.Explorer;

/// <summary>The result of replaying a trace.</summary>
/// <param name="Failure">The failure, or null if the run passed.</param>
/// <param name="Steps">The number of schedule choices that were made.</param>
/// <param name="Divergence">Describes where and why the test diverged from the trace, or null if it did not.</param>
public sealed record ReplayResult(IterationFailure? Failure, int Steps, string? Divergence);
