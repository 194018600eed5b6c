namespace Membership.Explorer;

/// <summary>Builds the failure for a test that behaves differently in two runs with the same choices.</summary>
internal static class NondeterminismFailure
{
    public const string Identity = "the test is not deterministic";

    public static string FormatMessage(string difference) =>
        $"The test is not deterministic: {difference}. All nondeterminism must come from IExploration. "
        + $"Check for clocks, threads, randomized hash codes, " +
        "the iteration order of sets and dictionaries, and state that carries over between iterations.";

    public static IterationFailure ToFailure(string difference, ScheduleTrace trace) => new()
    {
        Kind = FailureKind.Nondeterminism,
        Message = FormatMessage(difference),
        Identity = Identity,
        Trace = trace,
    };
}
