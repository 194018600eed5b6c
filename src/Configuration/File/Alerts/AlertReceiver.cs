using System.Diagnostics;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>The kinds of events, by their public names.</summary>
public static class AlertKinds
{
    public const string ResourceMoved = "resource-moved";
    public const string ResourceFailed = "resource-failed";
    public const string NodeLost = "node-lost";
    public const string NodeFenced = "node-fenced";
    public const string ProblemBegan = "problem-began";
    public const string ProblemEnded = "problem-ended";
    public const string IncidentEnded = "incident-ended";

    /// <summary>The event of <c>mbr alert test</c>, which no receiver can deselect.</summary>
    public const string Test = "test";

    public static IReadOnlyList<string> Selectable { get; } =
        [ResourceMoved, ResourceFailed, NodeLost, NodeFenced, ProblemBegan, ProblemEnded, IncidentEnded];

    public static bool IsEnd(string kind) => kind is ProblemEnded or IncidentEnded;
}

/// <summary>The form of a webhook's requests.</summary>
public enum AlertFormat
{
    /// <summary>The events as they are, with a summary that chat services can show.</summary>
    Json,

    /// <summary>Version 2 of Prometheus Alertmanager's API.</summary>
    Alertmanager,

    /// <summary>Version 2 of PagerDuty's Events API.</summary>
    PagerDuty,

    /// <summary>An Adaptive Card for a workflow of Microsoft Teams.</summary>
    Teams,
}

/// <summary>An alert receiver. Values may contain secrets, and references to secret files by absolute path.</summary>
public abstract record AlertTarget
{
    private AlertTarget()
    {
    }

    /// <summary>An HTTP or HTTPS endpoint that accepts JSON.</summary>
    public sealed record Webhook(string Url, IReadOnlyDictionary<string, string> Headers) : AlertTarget
    {
        public AlertFormat Format { get; init; }

        /// <summary>The integration key for <see cref="AlertFormat.PagerDuty"/>, and otherwise null.</summary>
        public string? RoutingKey { get; init; }

        /// <summary>A PEM file with the trusted CA certificates, or null for those of the system.</summary>
        public string? CaFile { get; init; }
    }

    /// <summary>A program that reads JSON from its standard input.</summary>
    public sealed record Command(IReadOnlyList<string> Arguments) : AlertTarget;

    /// <summary>Mail addresses that the host's <c>sendmail</c> can reach.</summary>
    public sealed record Mail(IReadOnlyList<string> Recipients) : AlertTarget
    {
        public const string SendmailPath = "/usr/sbin/sendmail";
    }
}

/// <summary>One item of the <c>alerts</c> section.</summary>
/// <param name="Events">The <see cref="AlertKinds"/> that the receiver gets.</param>
/// <param name="Timeout">The time limit for one delivery.</param>
/// <param name="RetryFor">How long after an event its delivery is still attempted.</param>
public sealed record AlertReceiver(string Name, AlertTarget Target, IReadOnlyList<string> Events, TimeSpan Timeout, TimeSpan RetryFor)
{
    /// <summary>The maximum number of receivers. Each may hold one of the keeper's few connections.</summary>
    public const int CountMax = 8;

    /// <summary>The upper limit of <see cref="Timeout"/>, which must leave time for a retry within one node's turn.</summary>
    public static readonly TimeSpan TimeoutMax = TimeSpan.FromSeconds(30);

    /// <summary>The account that runs the program, or null for the keeper's.</summary>
    public string? User { get; init; }

    /// <summary>Whether the receiver gets the texts that only operators may see.</summary>
    public bool IncludesOutput { get; init; }

    /// <summary>The format of a webhook. Other receivers have no choice.</summary>
    public AlertFormat Format => (Target as AlertTarget.Webhook)?.Format ?? AlertFormat.Json;

    /// <summary>Returns a text that is equal for two receivers with equal settings. It contains secrets.</summary>
    public string FormatForComparison() => Describe(Target switch
    {
        AlertTarget.Webhook hook => $"url {hook.Url} {string.Join(' ', hook.Headers)} {hook.RoutingKey}{DescribeOptions(hook)}",
        AlertTarget.Command command => $"command {string.Join('\0', command.Arguments)}",
        _ => DescribeTarget(),
    });

    /// <summary>Describes the receiver without secrets.</summary>
    public override string ToString() => Describe(DescribeTarget());

    // Many services have a token in the path of their URL.
    private string DescribeTarget() => Target switch
    {
        AlertTarget.Command command => $"command {InlineSecrets.Redact(string.Join(' ', command.Arguments))}",
        AlertTarget.Mail mail => $"mail {string.Join(',', mail.Recipients)}",
        AlertTarget.Webhook hook => $"url {InlineSecrets.Placeholder}{DescribeOptions(hook)}",
        _ => throw new UnreachableException($"receiver {Name} has an unknown target"),
    };

    private static string DescribeOptions(AlertTarget.Webhook hook) =>
        (hook.Format == AlertFormat.Json ? "" : $" format {hook.Format.ToString().ToLowerInvariant()}")
        + (hook.CaFile is null ? "" : $" ca_file {Printable.Quote(hook.CaFile)}");

    private string Describe(string target) =>
        $"{Name} {target}{(User is null ? "" : $" user {User}")} events {string.Join(',', Events)} timeout {Units.Format(Timeout)} "
        + $"retry_for {Units.Format(RetryFor)}{(IncludesOutput ? " include_output" : "")}";
}
