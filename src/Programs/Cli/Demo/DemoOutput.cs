using System.Globalization;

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

    public void WriteEvent(TimeSpan at, string text, DemoEvent demoEvent) => writer.WriteLine(JsonText.Format(
        demoEvent is DemoEvent.StepEnded step
            ? new DemoStepJson((long)at.TotalMilliseconds, text, step.Id, step.Failure is null, RequestStatisticsJson.From(step.Statistics))
            : new DemoNoteJson((long)at.TotalMilliseconds, text)));

    public void Refresh(DemoClusterState state)
    {
        if (state.Elapsed - _lastStateReportAt < StateReportInterval) return;
        _lastStateReportAt = state.Elapsed;
        writer.WriteLine(JsonText.Format(DemoStateJson.From(state)));
    }

    public void Dispose()
    {
    }
}
