using Membership.Links;

namespace Membership.Daemon.Telemetry;

/// <summary>The instrument type of a metric.</summary>
internal enum MetricKind
{
    /// <summary>A value that starts at 0 when the daemon starts and only increases.</summary>
    Counter,

    /// <summary>A sum that can increase and decrease.</summary>
    UpDown,

    /// <summary>A value measured at the current moment.</summary>
    Gauge,

    /// <summary>A distribution of durations in buckets.</summary>
    Histogram,
}

/// <summary>A metric label (an attribute, in OpenTelemetry terms).</summary>
internal readonly record struct Label(string Name, string Value);

/// <summary>One data point of a metric.</summary>
/// <param name="Value">The value of a counter or gauge. Unused for histograms.</param>
/// <param name="Durations">The bucket counts of a histogram, or null for other kinds of metric.</param>
/// <param name="Labels">The labels that distinguish the samples of one metric, always in the same order.</param>
internal sealed record Sample(double Value, DurationHistogramSnapshot? Durations, params Label[] Labels)
{
    /// <summary>Creates a counter or gauge sample.</summary>
    public static Sample Create(double value, params Label[] labels) => new(value, null, labels);

    /// <summary>Creates a histogram sample.</summary>
    public static Sample Create(DurationHistogramSnapshot durations, params Label[] labels) => new(0, durations, labels);
}

/// <summary>
/// The definition of a metric. The Prometheus endpoint, the OTLP export and the documentation all use this one definition.
/// </summary>
/// <param name="Name">The name in OpenTelemetry style, with dots and without a unit suffix.</param>
/// <param name="Kind">The instrument type.</param>
/// <param name="Unit">The unit in UCUM notation, such as <c>s</c>, <c>By</c> or <c>{message}</c>. May be empty.</param>
/// <param name="Help">A short description, exported as the metric's help text.</param>
/// <param name="Read">Returns the metric's samples from a snapshot. The result may be empty.</param>
internal sealed record MetricDefinition(
    string Name, MetricKind Kind, string Unit, string Help, Func<TelemetrySnapshot, IEnumerable<Sample>> Read)
{
    /// <summary>
    /// An explicit Prometheus name, for cases where the derived name would be one that Prometheus reserves. Null to use the derived name.
    /// </summary>
    public string? PrometheusName { get; init; }

    /// <summary>The names of the labels of each sample, for the manual.</summary>
    public IReadOnlyList<string> Labels { get; init; } = [];

    /// <summary>True if a node without quorum has no samples, for the manual.</summary>
    public bool NeedsQuorum { get; init; }

    /// <summary>Markdown that follows the help text in the manual, or null.</summary>
    public string? Remarks { get; init; }

    /// <summary>True if the .NET runtime's own meter also provides this metric. The OTLP export then uses the runtime's version.</summary>
    public bool IsProvidedByRuntime { get; init; }
}
