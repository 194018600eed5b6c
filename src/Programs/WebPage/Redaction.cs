using Membership.V1;

namespace Membership.Web;

/// <summary>Removes details that unauthenticated readers may see only if <c>api.page_shows</c> is set to <c>reasons</c>.</summary>
/// <remarks>
/// Problem and event texts can quote the keeper's reasons, fence device addresses and the configuration. Only the kinds in the allow lists
/// keep their text, so a new kind, or one that only a newer node knows, is redacted by default. Add a kind only if none of its texts quotes
/// such data.
/// </remarks>
public static class Redaction
{
    private static readonly HashSet<string> PublicProblemKinds =
    [
        "no-quorum", "partition", "ring-stalled", "ring-forming", "link-down", "link-narrow", "wrong-key",
        "node-lost", "node-frozen", "node-deaf", "node-unheard", "node-held-out", "node-twins", "node-standby", "commands-unknown",
        "keeper-missing", "keeper-version", "resource-stopped", "resources-differ", "served-twice", "service-manager-silent",
        "disk-full", "disk-low", "disk-failing", "certificate", "clock", "stalls", "client-slow",
        "restart-needed", "upgrade", "versions", "fault-injection", "report-unreadable", "balancer-server-drained",
    ];

    private static readonly HashSet<string> PublicEventKinds =
        ["start", "stop", "view", "quorum", "no-quorum", "link", "resource", "machine", "transition", "failure", "fencing", "gap"];

    /// <summary>
    /// Returns the problem unchanged if its kind is public. Otherwise returns a copy that states only its kind and subject.
    /// </summary>
    public static Problem Redact(Problem problem)
    {
        var kind = problem.Id.Split(':')[0];
        if (PublicProblemKinds.Contains(kind)) return problem;
        var isResource = kind.StartsWith("resource-", StringComparison.Ordinal);
        var others = problem.MergedIds.Where(id => id != problem.Id).Select(static id => id.Split(':', 2)[^1]).ToList();
        return new Problem
        {
            Id = problem.Id,
            Level = problem.Level,
            About = problem.About,
            Text = FormatGenericText(kind, problem.About)
                + (others.Count > 0 ? $" The same applies to {string.Join(", ", others)}." : ""),
            Next = "This page does not show the details. Use mbr to see them.",
            Command = isResource ? $"mbr why {problem.About}" : "mbr status",
        };
    }

    /// <summary>
    /// Returns a copy of a history event without its reason. The text is replaced by a generic one unless the event's kind is public.
    /// </summary>
    public static HistoryEvent Redact(HistoryEvent historyEvent) => new(historyEvent)
    {
        Reason = "",
        Text = historyEvent.Kind switch
        {
            var kind when PublicEventKinds.Contains(kind) => historyEvent.Text,
            "operator" => "an operator ran a command",
            "files" => "the configuration changed",
            "lock" => "the locks of a lost node were released",
            var kind => $"an event of kind {kind}",
        },
    };

    private static string FormatGenericText(string kind, string subject) => kind switch
    {
        "resource-down" => $"{subject} is not running.",
        "resource-unknown" => $"The state of {subject} is unknown.",
        "resource-moving" => $"{subject} is starting or stopping.",
        "resource-failures" => $"{subject} has failed before.",
        "resource-held" => $"{subject} is held by an operator.",
        "resource-held-faulty" => $"{subject} is held by an operator and may not be working.",
        "resource-not-ready" => $"Some nodes are not ready to run {subject}.",
        "resource-no-failover" => $"{subject} cannot fail over.",
        "balancer-empty" => $"{subject} has no server for new connections.",
        "balancer-server-down" => $"A server of {subject} fails its health check.",
        "fence-device" => $"A fence device of {subject} needs attention.",
        "fence-missing" => "Some nodes cannot be fenced.",
        "fence-running" => $"{subject} is being fenced.",
        "machine-off" => $"{subject} was fenced and remains powered off.",
        "watchdog" => $"The watchdog of {subject} needs attention.",
        "witness" => $"The witness {subject} needs attention.",
        "file-mistake" => $"The configuration file of {subject} has an error.",
        _ => $"{subject} has a problem of kind {kind}.",
    };
}
