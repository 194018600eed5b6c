using System.Globalization;
using System.Text.Json;

namespace Membership.Cli.Demo;

/// <summary>Displays the events and the cluster state of a demo.</summary>
internal interface IDemoOutput : IDisposable
{
    /// <summary>Reports one event.</summary>
    /// <param name="at">The time since the demo started.</param>
    /// <param name="text">The human-readable description.</param>
    /// <param name="demoEvent">The event itself, for machine-readable output.</param>
    void WriteEvent(TimeSpan at, string text, DemoEvent demoEvent);

    /// <summary>Refreshes the output. Called whenever the cluster state may have changed.</summary>
    void Refresh(DemoClusterState state);
}

/// <summary>
/// Plain text output for files, pipes and scripted demos. Prints one line per event and, periodically, the result of the message order
/// check.
/// </summary>
internal sealed class PlainOutput(TextWriter writer) : IDemoOutput
{
    private static readonly TimeSpan OrderReportInterval = TimeSpan.FromSeconds(5);
    private TimeSpan _lastOrderReportAt;

    public void WriteEvent(TimeSpan at, string text, DemoEvent demoEvent) => Write(at, text);

    public void Refresh(DemoClusterState state)
    {
        if (state.Elapsed - _lastOrderReportAt < OrderReportInterval) return;
        _lastOrderReportAt = state.Elapsed;
        foreach (var component in state.OrderVerifier.GetPartitions())
            Write(state.Elapsed, DemoText.FormatOrder(component, state.OrderVerifier));
    }

    public void Dispose()
    {
    }

    private void Write(TimeSpan at, string text) =>
        writer.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{at.TotalSeconds,8:0.000}  {text}"));
}

/// <summary>Machine-readable demo output with one JSON object per line.</summary>
internal sealed class JsonOutput(TextWriter writer) : IDemoOutput
{
    private static readonly TimeSpan StateReportInterval = TimeSpan.FromSeconds(1);
    private TimeSpan _lastStateReportAt;

    public void WriteEvent(TimeSpan at, string text, DemoEvent demoEvent) => writer.WriteLine(JsonText.FormatObject(json =>
    {
        json.WriteString("event", "note");
        json.WriteNumber("at_ms", (long)at.TotalMilliseconds);
        json.WriteString("text", text);
        if (demoEvent is not DemoEvent.StepEnded step) return;
        json.WriteString("step", step.Id);
        json.WriteBoolean("passed", step.Failure is null);
        WriteRequestStatistics(json, step.Statistics);
    }));

    public void Refresh(DemoClusterState state)
    {
        if (state.Elapsed - _lastStateReportAt < StateReportInterval) return;
        _lastStateReportAt = state.Elapsed;
        writer.WriteLine(JsonText.FormatObject(json => Write(json, state)));
    }

    public void Dispose()
    {
    }

    private static void Write(Utf8JsonWriter json, DemoClusterState state)
    {
        json.WriteString("event", "state");
        json.WriteNumber("at_ms", (long)state.Elapsed.TotalMilliseconds);
        json.WriteNumber("messages_compared", state.OrderVerifier.ConfirmedMessageCount);
        json.WriteNumber("differences", state.OrderVerifier.DifferenceCount);
        if (state.ServiceStatus is { } service)
        {
            json.WriteStartObject("service");
            json.WriteString("state", service.State.ToString().ToLowerInvariant());
            json.WriteNumber("node", service.Owner);
            WriteRequestStatistics(json, state.Availability.Statistics);
            json.WriteEndObject();
        }

        json.WriteObjects("components", state.OrderVerifier.GetPartitions(), component =>
        {
            json.WriteString("view", component.View);
            json.WriteArray("nodes", component.Nodes, json.WriteNumberValue);
            json.WriteNumber("messages", component.CommonMessages);
            json.WriteString("hash", DemoText.FormatHash(component.Hash));
        });
    }

    private static void WriteRequestStatistics(Utf8JsonWriter json, RequestStatistics statistics)
    {
        json.WriteNumber("answers", statistics.Succeeded);
        json.WriteNumber("lost", statistics.Failed);
        json.WriteNumber("second_owner", statistics.SplitBrainResponses);
        json.WriteNumber("silence_ms", (long)Math.Round(statistics.LongestDowntime.TotalMilliseconds));
    }
}
