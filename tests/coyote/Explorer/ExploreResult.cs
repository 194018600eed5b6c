using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Membership.Explorer;

/// <summary>The statistics of one strategy in an exploration.</summary>
/// <param name="Strategy">The strategy's name.</param>
/// <param name="Iterations">The number of iterations that the strategy ran.</param>
/// <param name="Steps">The number of schedule choices in those iterations.</param>
/// <param name="NewSchedules">The number of those iterations whose schedule had not run before on the same thread.</param>
/// <param name="NewStates">The number of states that this strategy was the first to reach on its thread.</param>
/// <param name="Found">The identities of the failures that this strategy found first.</param>
public sealed record StrategyStatistics(
    string Strategy, long Iterations, long Steps, long NewSchedules, long NewStates, IReadOnlyList<string> Found);

/// <summary>Describes how much of the state space a depth-first search covered.</summary>
/// <param name="IsComplete">Every schedule and every data choice has been explored; no bound cut anything off.</param>
/// <param name="IsExhausted">Every schedule within the step and delay bounds has been explored.</param>
/// <param name="DelaysMax">The delay bound, or 0 if delays are unbounded.</param>
/// <param name="LeftOut">The number of alternatives that were skipped because they exceed the delay bound.</param>
/// <param name="CutOff">The number of iterations that the step bound cut off.</param>
/// <param name="Pruned">The number of iterations that ended early because they reached an explored state.</param>
public sealed record SearchSummary(bool IsComplete, bool IsExhausted, int DelaysMax, long LeftOut, long CutOff, long Pruned);

/// <summary>The statistics and failures of one exploration.</summary>
public sealed record ExploreResult
{
    /// <summary>The number of iterations that ran.</summary>
    public long Iterations { get; init; }

    /// <summary>The total number of schedule choices in all iterations.</summary>
    public long Steps { get; init; }

    /// <summary>The number of iterations that the step bound cut off.</summary>
    public long CutOff { get; init; }

    /// <summary>The number of distinct sequences of choices.</summary>
    public long DistinctSchedules { get; init; }

    /// <summary>The number of distinct states that the test reported.</summary>
    public long DistinctStates { get; init; }

    /// <summary>
    /// Whether a hash table filled up, so that <see cref="DistinctSchedules"/> and <see cref="DistinctStates"/> are only lower bounds.
    /// </summary>
    public bool IsLowerBound { get; init; }

    /// <summary>The duration of the exploration, excluding shrinking.</summary>
    public TimeSpan Elapsed { get; init; }

    /// <summary>The base seed of the exploration.</summary>
    public ulong Seed { get; init; }

    /// <summary>The statistics of each strategy.</summary>
    public IReadOnlyList<StrategyStatistics> Shares { get; init; } = [];

    /// <summary>The coverage of the depth-first search, or null if that strategy was not used.</summary>
    public SearchSummary? Search { get; init; }

    /// <summary>The distinct failures, in the order in which they were found.</summary>
    public IReadOnlyList<IterationFailure> Failures { get; init; } = [];

    /// <summary>The number of iterations per second of elapsed time, summed over all threads.</summary>
    public double IterationsPerSecond => Elapsed > TimeSpan.Zero ? Iterations / Elapsed.TotalSeconds : 0;

    private static readonly JsonSerializerOptions JsonOptions = new()
    {
        PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
        WriteIndented = true,
        Converters = { new JsonStringEnumConverter(JsonNamingPolicy.SnakeCaseLower), new TraceJsonConverter() },
    };

    /// <summary>
    /// Throws if the exploration found a failure. The exception's message contains the trace that replays the first failure.
    /// </summary>
    /// <exception cref="ExplorationFailedException">At least one iteration failed.</exception>
    public ExploreResult ThrowIfFailed()
    {
        if (Failures.Count > 0) throw new ExplorationFailedException($"{Failures[0]}\n{Failures[0].Details}");
        return this;
    }

    /// <summary>Formats the result as a human-readable report.</summary>
    public override string ToString()
    {
        var text = new StringBuilder();
        var atLeast = IsLowerBound ? "at least " : "";
        text.Append(
            CultureInfo.InvariantCulture,
            $"{Iterations} iterations, {Steps} steps, {atLeast}{DistinctSchedules} schedules, {atLeast}{DistinctStates} states, "
            + $"{CutOff} cut off, ");
        text.Append(
            CultureInfo.InvariantCulture,
            $"{Elapsed.TotalSeconds:F2} s, {IterationsPerSecond:F0} iterations/s, base seed {Seed}");
        if (Search is { } search) text.Append('\n').Append(Describe(search));
        foreach (var share in Shares)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"\n  {share.Strategy,-10} {share.Iterations,9} iterations {share.Steps,11} steps {share.NewSchedules,9} new schedules "
                + $"{share.NewStates,9} new states");
            if (share.Found.Count > 0) text.Append(CultureInfo.InvariantCulture, $"  found {string.Join("; ", share.Found)}");
        }
        foreach (var failure in Failures) text.Append("\n  FAILED ").Append(failure);
        return text.ToString();
    }

    /// <summary>Formats the result as JSON. Durations have the form "hh:mm:ss.fffffff", and traces use their one-line text form.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, JsonOptions);

    private static string Describe(SearchSummary search)
    {
        var delayBound = search.DelaysMax == 0 ? "" : $" with up to {search.DelaysMax} delays";
        var coverage = search switch
        {
            { IsComplete: true } => "exhausted: every schedule and every data choice has been explored",
            { IsExhausted: true } => $"exhausted{delayBound} within the step bound",
            _ => "not exhausted",
        };
        return string.Create(
            CultureInfo.InvariantCulture,
            $"  {coverage}; {search.Pruned} iterations pruned at explored states, {search.CutOff} cut off at the step bound, "
            + $"{search.LeftOut} alternatives beyond the delay bound");
    }

    private sealed class TraceJsonConverter : JsonConverter<ScheduleTrace>
    {
        public override ScheduleTrace Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            ScheduleTrace.Parse(reader.GetString() ?? "-");

        public override void Write(Utf8JsonWriter writer, ScheduleTrace value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString());
    }
}
