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

    /// <summary>The event of <c>mbr alert test</c>, which no receiver can deselect.</summary>
    public const string Test = "test";

    public static IReadOnlyList<string> Selectable { get; } =
        [ResourceMoved, ResourceFailed, NodeLost, NodeFenced, ProblemBegan, ProblemEnded];
}

/// <summary>An alert receiver. Values may contain secrets, and references to secret files by absolute path.</summary>
public abstract record AlertTarget
{
    private AlertTarget()
    {
    }

    /// <summary>An HTTP or HTTPS endpoint that accepts JSON.</summary>
    public sealed record Webhook(string Url, IReadOnlyDictionary<string, string> Headers) : AlertTarget;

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

    /// <summary>Returns a text that is equal for two receivers with equal settings. It contains secrets.</summary>
    public string FormatForComparison() => Format(Target switch
    {
        AlertTarget.Webhook hook => $"url {hook.Url} {string.Join(' ', hook.Headers)}",
        AlertTarget.Command command => $"command {string.Join('\0', command.Arguments)}",
        _ => DescribeTarget(),
    });

    /// <summary>Describes the receiver without secrets.</summary>
    public override string ToString() => Format(DescribeTarget());

    // Many services have a token in the path of their URL.
    private string DescribeTarget() => Target switch
    {
        AlertTarget.Command command => $"command {InlineSecrets.Redact(string.Join(' ', command.Arguments))}",
        AlertTarget.Mail mail => $"mail {string.Join(',', mail.Recipients)}",
        _ => $"url {InlineSecrets.Placeholder}",
    };

    private string Format(string target) =>
        $"{Name} {target}{(User is null ? "" : $" user {User}")} events {string.Join(',', Events)} timeout {Units.Format(Timeout)} "
        + $"retry_for {Units.Format(RetryFor)}";
}
