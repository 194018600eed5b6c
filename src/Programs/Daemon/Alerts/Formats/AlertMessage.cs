using System.Globalization;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.Daemon.Alerts.Incidents;

namespace Membership.Daemon.Alerts.Formats;

/// <summary>A batch of events for a receiver. In no format can a name or a program's output change the structure of the result.</summary>
/// <param name="Sender">The name of the node that sends the message.</param>
/// <param name="IsQuorate">Whether that node has quorum now.</param>
internal sealed record AlertMessage(string Cluster, string Sender, bool IsQuorate, IReadOnlyList<AlertEvent> Events)
{
    public const int TextLengthMax = 300;

    private const int SummarizedEventsMax = 3;

    /// <summary>The events that describe the incidents which are open now, as far as the receiver gets their kinds.</summary>
    public IReadOnlyList<AlertEvent> Open { get; init; } = [];

    /// <summary>The address of the sender's web page, ending with a slash, or null if it is not known.</summary>
    public string? PageUrl { get; init; }

    /// <summary>One line for a subject or a chat. It leaves out the events that only accompany another one.</summary>
    public string Summary => Summarize([.. Events.Where(each => !Events.Any(other => Accompanies(each, other)))]);

    public string Footer => $"Sent by {Sender}. For the current state, run: mbr status";

    /// <summary>Returns the message as a receiver may see it.</summary>
    public AlertMessage DiscloseTo(AlertReceiver receiver)
    {
        Func<string, string> disclose = receiver.IncludesOutput ? ConfidentialText.Reveal : Disclosure.Withhold;
        return this with { Events = [.. Events.Select(Disclose)], Open = [.. Open.Select(Disclose)] };

        AlertEvent Disclose(AlertEvent alert) => alert with { Text = disclose(alert.Text), Detail = disclose(alert.Detail) };
    }

    public static string FormatTime(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    /// <summary>Returns the event that stands for an incident: the most severe, about its own subject, and a problem if possible.</summary>
    public static AlertEvent SelectHeadline(IEnumerable<AlertEvent> events) =>
        events.OrderBy(static each => (each.Severity == AlertEvent.Critical, each.IsAboutOwnIncident, each.Problem is not null)).Last();

    /// <summary>Returns the severity of an incident, or null if there are no events.</summary>
    public static string? GetSeverity(IReadOnlyList<AlertEvent> events) => events.Count == 0 ? null : SelectHeadline(events).Severity;

    public IReadOnlyList<AlertEvent> FindOpen(string? incident) => [.. Open.Where(each => each.Incident == incident)];

    /// <summary>Returns one line of plain ASCII. It has no program output, and no markup.</summary>
    public string Summarize(IReadOnlyList<AlertEvent> events)
    {
        var texts = string.Join("; ", events.Take(SummarizedEventsMax).Select(static each => each.Text));
        var more = events.Count > SummarizedEventsMax ? $"; and {events.Count - SummarizedEventsMax} more" : "";
        var line = $"{Cluster}{(IsQuorate ? "" : " (no quorum)")}: {Printable.Escape(texts, TextLengthMax)}{more}";
        return string.Concat(line.Select(static each => char.IsAsciiLetterOrDigit(each) || " .,:;()/_-".Contains(each) ? each : '_'));
    }

    /// <summary>Returns the address at which the page shows the subject of an event, or null.</summary>
    public string? FindLink(AlertEvent? alert) => PageUrl is null ? null : alert switch
    {
        { Kind: AlertKinds.ResourceMoved } => $"{PageUrl}#service={Uri.EscapeDataString(alert.About)}",
        { Incident: { } incident } when Incident.IsOfService(incident) => $"{PageUrl}#service={Uri.EscapeDataString(alert.About)}",
        { Incident: { } incident } when Incident.IsOfNode(incident) => $"{PageUrl}#node={Uri.EscapeDataString(alert.About)}",
        _ => PageUrl,
    };

    /// <summary>The end of an incident stands for the ends of its problems, and a problem for the outages that it causes.</summary>
    private static bool Accompanies(AlertEvent alert, AlertEvent other) =>
        alert.Problem is not null && other.Incident == alert.Incident && other.IsAboutOwnIncident
        && (other.Kind == alert.Kind
            ? !alert.IsAboutOwnIncident
            : (alert.Kind, other.Kind) is (AlertKinds.ProblemEnded, AlertKinds.IncidentEnded));
}
