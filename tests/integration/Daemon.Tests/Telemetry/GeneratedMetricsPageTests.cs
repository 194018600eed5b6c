using System.Text.RegularExpressions;
using Membership.Daemon.Telemetry;
using Membership.Manual;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Checks the manual's table of metrics. With REWRITE=1, the test rewrites it.</summary>
public sealed partial class GeneratedMetricsPageTests
{
    [Fact]
    public void Metrics_are_current() => GeneratedRegion.AssertCurrent(
        "reference/metrics.md", nameof(MetricTable),
        GeneratedRegion.FormatTable(["Prometheus and OpenTelemetry name", "type", "meaning"], MetricTable.All.Select(Describe)));

    [Fact]
    public async Task Exported_samples_have_the_documented_labels()
    {
        await using var node = await TelemetryTestNode.StartAsync(ResourceMetricTests.ResourcesSection);
        await ResourceMetricTests.SimulateResourceStartAsync(node);
        var lines = (await node.GetAsync("metrics")).Text.Split('\n').ToLookup(static line => line.Split('{', ' ')[0]);

        // The labels of target.info are the daemon's resource attributes.
        var samples = (
            from metric in MetricTable.All
            where metric.Name != "target.info"
            from line in lines[PrometheusText.GetPrometheusName(metric) + (metric.Kind == MetricKind.Histogram ? "_count" : "")]
            select (metric.Labels, Line: line)).ToList();

        Assert.NotEmpty(samples);
        Assert.All(samples, static sample =>
            Assert.Equal(sample.Labels.Order(), LabelName().Matches(sample.Line).Select(static name => name.Value).Order()));
    }

    private static string[] Describe(MetricDefinition metric)
    {
        string?[] sentences =
        [
            metric.Help,
            metric.Labels.Count > 0 ? $"Labels: `{string.Join("`, `", metric.Labels)}`." : null,
            metric.Remarks,
            metric.NeedsQuorum ? "Absent without quorum." : null,
        ];
        return
        [
            $"`{PrometheusText.GetPrometheusName(metric)}` <br>`{metric.Name}`",
            metric.Kind == MetricKind.UpDown ? "up-down counter" : metric.Kind.ToString().ToLowerInvariant(),
            string.Join(' ', sentences.OfType<string>()),
        ];
    }

    [GeneratedRegex("(?<=[{,])\\w+(?==\")")]
    private static partial Regex LabelName();
}
