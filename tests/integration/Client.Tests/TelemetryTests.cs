using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text;
using Xunit;

namespace Membership.Client.Tests;

public sealed class TelemetryTests
{
    [Fact]
    public async Task Messages_calls_and_sessions_are_recorded_under_the_expected_metric_names()
    {
        var seen = new ConcurrentDictionary<string, double>();
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, self) =>
            {
                if (instrument.Meter.Name == ClientTelemetry.Name) self.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>(
            (instrument, value, _, _) => seen.AddOrUpdate(instrument.Name, value, (_, sum) => sum + value));
        listener.SetMeasurementEventCallback<double>(
            (instrument, _, _, _) => seen.AddOrUpdate(instrument.Name, 1, (_, count) => count + 1));
        listener.Start();

        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        await using var group = await client.JoinAsync("measured");
        await group.SendAsync(Encoding.UTF8.GetBytes("a"));
        await GroupUpdateReader.ReadAsync(group, 2, TimeSpan.FromSeconds(20));
        await client.GetStatusAsync();

        string[] expected =
        [
            "membership.client.call.duration", "membership.client.connected", "membership.client.queue", "membership.message.delivered",
            "membership.message.delivery.duration", "membership.message.sent",
        ];
        Assert.Subset(seen.Keys.ToHashSet(), expected.ToHashSet());
    }

    [Theory]
    [InlineData("released")]
    [InlineData("lost")]
    public async Task Lock_has_one_span_for_its_wait_and_one_for_its_hold_in_the_trace_of_its_caller(string outcome)
    {
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == ClientTelemetry.Name,
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllData,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        using var request = new Activity("request").Start();
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await daemon.Locks.Calls.Reader.ReadAsync();
        await call.GrantAsync(await call.NextRequestAsync(), 7);
        var held = await acquiring;

        if (outcome == "lost") call.Abort();
        else await held.DisposeAsync();

        var own = spans.Where(span => span.Parent == request).Select(static span => $"{span.OperationName} {span.GetTagItem("outcome")}");
        await Namespaces.Eventually.HoldsAsync("both spans", () => own.Count() == 2);
        Assert.Equal(["membership lock acquire ok", $"membership lock hold {outcome}"], own);
        Assert.Same(request, Activity.Current);
    }

    [Fact]
    public async Task Each_join_produces_a_tracing_span_with_its_outcome()
    {
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == ClientTelemetry.Name,
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllData,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Groups.GroupThatRejectsJoins = "traced-closed";
        await using var client = daemon.CreateClient();

        await using var group = await client.JoinAsync("traced");
        await Assert.ThrowsAsync<MembershipException>(() => client.JoinAsync("traced-closed"));

        Assert.Contains(
            spans,
            span => span.OperationName == "membership join" && (string?)span.GetTagItem("membership.group") == "traced"
                && (string?)span.GetTagItem("outcome") == "ok");
        var failed = Assert.Single(spans, span => (string?)span.GetTagItem("membership.group") == "traced-closed");
        Assert.Equal(("invalid", ActivityStatusCode.Error), ((string?)failed.GetTagItem("outcome"), failed.Status));
    }
}
