using System.Globalization;
using System.Text.Json;

namespace Membership.Cli.Demo;

/// <summary>Displays the events and the cluster state of a demo.</summary>
internal interface IDemoOutput : IDisposable
{
    /// <summary>Reports one event.</summary>
    /// <param name="at">The time since the demo started.</param>
    /// <param name="text">The human-readable description.</param>
    /// <param name="about">The event itself, for machine-readable output.</param>
    void Line(TimeSpan at, string text, DemoEvent about);

    /// <summary>Refreshes the output. Called whenever the cluster state may have changed.</summary>
    void Show(ClusterPicture picture);
}

/// <summary>Plain text output for files, pipes and scripted demos. Prints one line per event and, periodically, the result of the message order check.</summary>
internal sealed class PlainOutput(TextWriter writer) : IDemoOutput
{
    private static readonly TimeSpan OrderPace = TimeSpan.FromSeconds(5);
    private TimeSpan _lastOrder;

    public void Line(TimeSpan at, string text, DemoEvent about) => Write(at, text);

    public void Show(ClusterPicture picture)
    {
        if (picture.Elapsed - _lastOrder < OrderPace) return;
        _lastOrder = picture.Elapsed;
        foreach (var component in picture.Order.Components()) Write(picture.Elapsed, DemoText.Order(component, picture.Order));
    }

    public void Dispose()
    {
    }

    private void Write(TimeSpan at, string text) => writer.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{at.TotalSeconds,8:0.000}  {text}"));
}

/// <summary>Machine-readable demo output with one JSON object per line.</summary>
internal sealed class JsonOutput(TextWriter writer) : IDemoOutput
{
    private static readonly TimeSpan StatePace = TimeSpan.FromSeconds(1);
    private TimeSpan _lastState;

    public void Line(TimeSpan at, string text, DemoEvent about) => writer.WriteLine(JsonText.Object(json =>
    {
        json.WriteString("event", "note");
        json.WriteNumber("at_ms", (long)at.TotalMilliseconds);
        json.WriteString("text", text);
        if (about is not DemoEvent.StepEnded step) return;
        json.WriteString("step", step.Title);
        json.WriteBoolean("passed", step.Failure is null);
        WriteHeard(json, step.Heard);
    }));

    public void Show(ClusterPicture picture)
    {
        if (picture.Elapsed - _lastState < StatePace) return;
        _lastState = picture.Elapsed;
        writer.WriteLine(JsonText.Object(json => Write(json, picture)));
    }

    public void Dispose()
    {
    }

    private static void Write(Utf8JsonWriter json, ClusterPicture picture)
    {
        json.WriteString("event", "state");
        json.WriteNumber("at_ms", (long)picture.Elapsed.TotalMilliseconds);
        json.WriteNumber("messages_compared", picture.Order.Confirmed);
        json.WriteNumber("differences", picture.Order.DifferenceCount);
        if (picture.Service is { } service)
        {
            json.WriteStartObject("service");
            json.WriteString("state", service.State.ToString().ToLowerInvariant());
            json.WriteNumber("node", service.Owner);
            WriteHeard(json, picture.Answers.Count);
            json.WriteEndObject();
        }

        json.WriteObjects("components", picture.Order.Components(), component =>
        {
            json.WriteString("view", component.View);
            json.WriteArray("nodes", component.Nodes, json.WriteNumberValue);
            json.WriteNumber("messages", component.Common);
            json.WriteString("hash", DemoText.Hash(component.Hash));
        });
    }

    private static void WriteHeard(Utf8JsonWriter json, AnswerCount heard)
    {
        json.WriteNumber("answers", heard.Answers);
        json.WriteNumber("lost", heard.Lost);
        json.WriteNumber("second_owner", heard.Stale);
        json.WriteNumber("silence_ms", (long)Math.Round(heard.Silence.TotalMilliseconds));
    }
}
