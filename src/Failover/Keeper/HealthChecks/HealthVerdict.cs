using System.Numerics;

namespace Membership.Keeper.HealthChecks;

/// <summary>Turns the results of single checks into a verdict, by the rules of <c>fall</c> and <c>rise</c>. Immutable.</summary>
/// <param name="IsPassing">The verdict.</param>
/// <param name="Passes">The number of consecutive passed checks.</param>
/// <param name="Failures">The number of consecutive failed checks.</param>
/// <param name="LastFailure">The result of the last failed check, or null if none has failed.</param>
internal sealed record HealthVerdict(bool IsPassing, long Passes = 0, long Failures = 0, CheckFailure? LastFailure = null)
{
    private const int RecentChecks = 10;
    private const int FrequentFrom = 4;
    private const int FrequentUntil = 1;

    /// <summary>The timestamp at which the first of the consecutive failed checks began. The monitor sets it.</summary>
    public long? FailingSince { get; init; }

    /// <summary>One bit for each recent check that failed while the verdict was passing.</summary>
    private uint RecentFailures { get; init; }

    private bool FailsFrequently { get; init; }

    /// <summary>Returns the verdict after one more check.</summary>
    /// <param name="failure">The result of the check, or null if it passed.</param>
    public HealthVerdict After(CheckFailure? failure, HealthSettings settings)
    {
        var recent = IsPassing ? ((RecentFailures << 1) | (failure is null ? 0u : 1u)) % (1u << RecentChecks) : 0;
        var next = failure is null
            ? new HealthVerdict(IsPassing || Passes + 1 >= settings.Rise, Passes + 1, 0, LastFailure)
            : new HealthVerdict(IsPassing && Failures + 1 < settings.Fall, 0, Failures + 1, failure);
        var count = BitOperations.PopCount(recent);
        return next with { RecentFailures = recent, FailsFrequently = FailsFrequently ? count > FrequentUntil : count >= FrequentFrom };
    }

    /// <summary>Describes checks that fail often, but too seldom in a row to change the verdict. Returns null if they do not.</summary>
    public string? DescribeFrequentFailures(string target) => IsPassing && FailsFrequently
        ? $"health check {target} failed {BitOperations.PopCount(RecentFailures)} of the last {RecentChecks} times: {LastFailure?.Result}"
        : null;

    /// <summary>Explains a verdict that is not passing.</summary>
    public string Describe(string target, HealthSettings settings) => this switch
    {
        { Passes: > 0 } => $"health check {target} has passed only {Passes} of {settings.Rise} times in a row",
        { LastFailure: null } => $"health check {target} has not answered yet",
        { Failures: 1 } => $"health check {target} failed: {LastFailure.Result}",
        _ => $"health check {target} failed {Failures} times in a row: {LastFailure.Result}",
    };
}

/// <summary>The result of one failed check.</summary>
/// <param name="Result">The description for the operator.</param>
/// <param name="IsTimeout">The check did not finish within its timeout, so the service probably hangs.</param>
/// <param name="CannotRun">The check itself cannot be run on this node.</param>
internal sealed record CheckFailure(string Result, bool IsTimeout = false, bool CannotRun = false);
