using System.Text;

namespace Membership.Explorer;

/// <summary>The reason why an iteration failed.</summary>
public enum FailureKind
{
    /// <summary>An assertion in the test failed.</summary>
    Assertion,

    /// <summary>The test or the code under test threw an exception.</summary>
    Exception,

    /// <summary>A liveness monitor stayed hot: an event that must eventually happen did not happen.</summary>
    Liveness,

    /// <summary>The test behaved differently in two runs with the same choices.</summary>
    Nondeterminism,
}

/// <summary>A failed iteration, with everything that is needed to reproduce it.</summary>
public sealed record IterationFailure
{
    /// <summary>The kind of failure.</summary>
    public required FailureKind Kind { get; init; }

    /// <summary>The assertion message, the exception's type and message, or a description of the liveness violation.</summary>
    public required string Message { get; init; }

    /// <summary>
    /// The key by which failures are deduplicated: <see cref="Message"/> without its digits, or the monitor's name for a liveness failure.
    /// </summary>
    public required string Identity { get; init; }

    /// <summary>The stack trace of the failure, for human readers.</summary>
    public string Details { get; init; } = "";

    /// <summary>The name of the strategy that found the failure.</summary>
    public string Strategy { get; init; } = "";

    /// <summary>The failed iteration's seed: the base seed plus the iteration number.</summary>
    public ulong Seed { get; init; }

    /// <summary>The zero-based number of the failed iteration.</summary>
    public long Iteration { get; init; }

    /// <summary>The step at which the iteration failed. Every schedule choice counts, including those with only one option.</summary>
    public int Step { get; init; }

    /// <summary>The choices that lead to the failure.</summary>
    public required ScheduleTrace Trace { get; init; }

    /// <summary>The smallest trace that shrinking found for the same failure, or null if the trace was not shrunk.</summary>
    public ScheduleTrace? Shrunk { get; init; }

    /// <summary>Removes the digits from a message, so that failures that differ only in numbers count as the same failure.</summary>
    public static string WithoutDigits(string message)
    {
        var kept = new StringBuilder(message.Length);
        foreach (var letter in message)
        {
            if (!char.IsAsciiDigit(letter)) kept.Append(letter);
        }
        return kept.ToString();
    }

    /// <summary>Formats the failure as one line, with the message, the strategy that found it and the trace that replays it.</summary>
    public override string ToString() =>
        $"{Message} [{Kind}, step {Step}, strategy {Strategy}, seed {Seed}] replay: \"{Shrunk ?? Trace}\"";
}

/// <summary>Thrown when an exploration finds a failure. The message contains the trace that replays it.</summary>
public sealed class ExplorationFailedException(string message) : Exception(message);
