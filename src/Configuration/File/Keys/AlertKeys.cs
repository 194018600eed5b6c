using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of a receiver of alerts.</summary>
internal static class AlertKeys
{
    public static readonly KeySection Receiver = new("alert",
    [
        new("name", NameLike(NamePattern))
        {
            Meaning = "The receiver's name in problems, logs and `mbr alert test`.",
            IsRequired = true,
            RangeText = "as for `cluster`",
        },
        new("mail", OneOf(AnyText, ListOf(AnyText, min: 1)))
        {
            Meaning = "Sends a mail to these addresses through `/usr/sbin/sendmail`.",
            RangeText = "an address, or a list of addresses",
        },
        new("url", AnyText)
        {
            Meaning = "Posts JSON to this URL. A status from 200 to 299 means success; redirects are not followed.",
            RangeText = "an `http://` or `https://` URL",
            MayHoldSecrets = true,
        },
        new("format", Choice("json", "alertmanager", "pagerduty", "teams"))
        {
            Meaning = "The [form of the requests](../recipes/alerts.md#alertmanager-pagerduty-and-teams) to `url`.",
            DefaultText = "`json`",
        },
        new("routing_key", AnyText)
        {
            Meaning = "The integration key of the service in PagerDuty.",
            DefaultText = "required with `format: pagerduty`",
            MayHoldSecrets = true,
        },
        new("ca_file", AnyText)
        {
            Meaning = "The CA certificates that an HTTPS server at `url` is checked against. Every node needs the file.",
            DefaultText = "those of the system",
            RangeText = "a PEM file",
        },
        new("headers", MapOf(Scalar))
        {
            Meaning = "Additional HTTP headers for `url`, such as `Authorization`.",
            MayHoldSecrets = true,
        },
        new("command", Command)
        {
            Meaning = "Runs this program, without a shell, with JSON on its standard input. Exit code 0 means success.",
            MayHoldSecrets = true,
        },
        new("user", AnyName)
        {
            Meaning = "The account that runs `command` or `sendmail`.",
            DefaultText = "root",
        },
        new("events", ListOf(Choice([.. AlertKinds.Selectable]), min: 1))
        {
            Meaning = "The [kinds of events](../recipes/alerts.md#events) that the receiver gets.",
            DefaultText = "all",
            RangeText = "a list of kinds",
        },
        new("include_output", Flag)
        {
            Meaning = "Lets the `detail` of an event quote the output of programs, which may contain passwords.",
            Default = false,
        },
        new("timeout", Duration(FromSeconds(1), AlertReceiver.TimeoutMax))
        {
            Meaning = "The time limit for one delivery. A program that exceeds it is killed.",
            Default = FromSeconds(10),
        },
        new("retry_for", Duration(FromMinutes(5), FromHours(24)))
        {
            Meaning = "How long after an event its delivery is still retried.",
            Default = FromHours(1),
            DefaultText = "1h",
        },
    ])
    {
        Example = """{ "name": "ops", "mail": "ops@example.com" }""",
    };
}
