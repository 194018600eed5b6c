using Membership.Daemon.Outlooks;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>An immutable description of a problem that a detector found.</summary>
/// <param name="Kind">The kind of problem.</param>
/// <param name="Subject">The name of the affected node, link or resource.</param>
/// <param name="Level">The severity, which is one of the levels that the kind allows.</param>
/// <param name="Text">A short message that states what is wrong and on which node.</param>
/// <param name="NextStep">A short message that states what the operator should do, or what will happen automatically.</param>
internal sealed record Problem(ProblemKind Kind, string Subject, ProblemLevel Level, string Text, string NextStep)
{
    /// <summary>Creates a problem with the default level of its kind.</summary>
    public Problem(ProblemKind kind, string subject, string text, string nextStep)
        : this(kind, subject, (ProblemLevel)kind.Levels[0], text, nextStep)
    {
    }

    /// <summary>The problem's id. It stays the same while the problem lasts, even if numbers in the message change.</summary>
    public string Id => Kind.FormatId(Subject);

    /// <summary>A ready-to-run shell command for the next step, or empty if no command helps.</summary>
    public string SuggestedCommand { get; init; } = "";

    /// <summary>The name of the node on which to run the command, or empty for any node.</summary>
    public string NodeToRunCommandOn { get; init; } = "";

    /// <summary>How long the problem has lasted, if the detector knows. If null, the time since it was first detected is used.</summary>
    public TimeSpan? Duration { get; init; }

    /// <summary>The duration after which the problem becomes critical, or null if it never escalates.</summary>
    public TimeSpan? CriticalAfter { get; init; }

    /// <summary>How long the condition must last before it is listed. For conditions that are normal as long as they are brief.</summary>
    public TimeSpan ListedAfter { get; init; }

    /// <summary>The ids of other members' problems that give another cause for the same symptom. They are not listed.</summary>
    public IReadOnlyList<string> Supersedes { get; init; } = [];

    /// <summary>
    /// For a note whose subject ends with a node's name: the values in its texts other than that name, which may be none. The notes of
    /// several nodes with the same key are shown as one. If null, the note is never merged.
    /// </summary>
    public string? MergeKey { get; init; }

    /// <summary>The resource under whose problem this one is shown, which may be its own subject. Null if it stands alone.</summary>
    public string? RootCause { get; init; }

    /// <summary>For an outage, the resource at the end of the chain for which the subject waits, or else the subject.</summary>
    public string? WaitsFor { get; init; }

    /// <summary>For an outage, how users reach the subject. Null if another resource of its group stands for it.</summary>
    public ReachedServices.Role? ReachedAs { get; init; }

    /// <summary>The id of a more precise diagnosis that replaces this problem if another member reports it, or null.</summary>
    public string? SupersededBy { get; init; }

    /// <summary>
    /// True if this node observes the problem directly. It then reports the problem to the other members, and its text takes precedence
    /// over that of nodes that only infer it.
    /// </summary>
    public bool IsObservedLocally { get; init; }

    /// <summary>The deadline or the remedies from which <see cref="NextStep"/> was derived, or null.</summary>
    public Outlook? Outlook { get; private init; }

    /// <summary>Returns this problem with the advice of an outlook.</summary>
    public Problem WithOutlook(Outlook outlook)
    {
        // One command is suggested where only one can be shown. It must work without an absent host, and must not give up data or quorum.
        var suggested = outlook is { Kind: OutlookKind.Until, LeftMs: >= 0 } ? null : outlook.Remedies
            .Where(static each => each is { Command.Length: > 0, Code: not ("lose-writes" or "override-quorum" or "cancel-wait-for-all") })
            .MinBy(static each => each.Code == "bring-back");
        var steps = outlook.Remedies.Where((each, index) => index == 0 || !RemedyText.Quotes(outlook.Remedies[0].Text, each.Command))
            .Select(each => ReferenceEquals(each, suggested) && outlook.Remedies.Count == 1 ? each.Text : RemedyText.Format(each));
        return this with
        {
            Outlook = outlook,
            NextStep = $"{string.Join(". Or: ", outlook.Text.Length > 0 ? steps.Prepend(outlook.Text) : steps)}.",
            SuggestedCommand = suggested?.Command ?? "",
            NodeToRunCommandOn = suggested?.On ?? "",
        };
    }
}
