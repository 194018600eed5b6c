using System.Diagnostics.Metrics;
using System.Numerics;
using Membership.Links;

namespace Membership.Daemon.Telemetry;

/// <summary>
/// Publishes the metric table as instruments of one .NET meter. The instruments read the most recent snapshot, so the listener must make
/// sure that snapshots are taken.
/// </summary>
internal sealed class MeterBridge : IDisposable
{
    private static readonly double[] BucketBoundaries =
        [.. DurationHistogram.BucketUpperBoundsNs.ToArray().Select(static edge => edge / 1e9)];

    private readonly Meter _meter = new(DaemonVersion.Product, DaemonVersion.Text);
    private readonly TelemetrySource _source;
    private readonly List<HistogramRecorder> _histograms = [];

    public MeterBridge(IEnumerable<MetricDefinition> metrics, TelemetrySource source)
    {
        _source = source;
        foreach (var metric in metrics.Where(static metric => !metric.IsProvidedByRuntime)) Add(metric);
    }

    /// <summary>Records in the histograms the measurements that were added since the previous snapshot. Not thread-safe.</summary>
    public void RecordNewMeasurements(TelemetrySnapshot snapshot)
    {
        foreach (var histogram in _histograms) histogram.RecordNewMeasurements(snapshot);
    }

    public void Dispose() => _meter.Dispose();

    private void Add(MetricDefinition metric)
    {
        var unit = metric.Unit.Length == 0 ? null : metric.Unit;
        switch (metric.Kind)
        {
            case MetricKind.Counter when metric.Unit == "s":
                _meter.CreateObservableCounter(metric.Name, () => Observe<double>(metric), unit, metric.Help);
                break;
            case MetricKind.Counter:
                _meter.CreateObservableCounter(metric.Name, () => Observe<long>(metric), unit, metric.Help);
                break;
            case MetricKind.UpDown:
                _meter.CreateObservableUpDownCounter(metric.Name, () => Observe<long>(metric), unit, metric.Help);
                break;
            case MetricKind.Gauge:
                _meter.CreateObservableGauge(metric.Name, () => Observe<double>(metric), unit, metric.Help);
                break;
            case MetricKind.Histogram:
                _histograms.Add(new HistogramRecorder(metric, _meter.CreateHistogram(
                    metric.Name, unit, metric.Help, tags: null,
                    new InstrumentAdvice<double> { HistogramBucketBoundaries = BucketBoundaries })));
                break;
        }
    }

    private IEnumerable<Measurement<T>> Observe<T>(MetricDefinition metric)
        where T : struct, INumber<T> =>
        _source.LastSnapshot is { } snapshot
            ? metric.Read(snapshot).Select(static sample => new Measurement<T>(T.CreateTruncating(sample.Value), ToTags(sample)))
            : [];

    private static KeyValuePair<string, object?>[] ToTags(Sample sample) =>
        [.. sample.Labels.Select(static label => new KeyValuePair<string, object?>(label.Name, label.Value))];

    /// <summary>Copies new measurements from one of the ring thread's histograms into a standard .NET histogram.</summary>
    /// <remarks>
    /// The new durations in each bucket are recorded as their mean, which falls into the same bucket. Counts, buckets and sums therefore
    /// stay exact.
    /// </remarks>
    private sealed class HistogramRecorder(MetricDefinition metric, Histogram<double> instrument)
    {
        private readonly Dictionary<string, DurationHistogramSnapshot> _recorded = new(StringComparer.Ordinal);

        public void RecordNewMeasurements(TelemetrySnapshot snapshot)
        {
            foreach (var sample in metric.Read(snapshot))
            {
                if (sample.Durations is not { } durations) continue;
                var key = string.Join('\0', sample.Labels.Select(static label => label.Value));
                RecordNewMeasurements(durations, _recorded.GetValueOrDefault(key, DurationHistogramSnapshot.Empty), ToTags(sample));
                _recorded[key] = durations;
            }
        }

        private void RecordNewMeasurements(
            DurationHistogramSnapshot durations, DurationHistogramSnapshot before, KeyValuePair<string, object?>[] tags)
        {
            for (var bucket = 0; bucket < durations.BucketCounts.Count; bucket++)
            {
                var count = durations.BucketCounts[bucket] - before.BucketCounts[bucket];
                if (count <= 0) continue;
                var mean = (durations.BucketSumsNs[bucket] - before.BucketSumsNs[bucket]) / (double)count / 1e9;
                for (; count > 0; count--) instrument.Record(mean, tags);
            }
        }
    }
}
