using Membership.V1;

namespace Membership.Client;

/// <summary>Whether a resource serves, and if not, who has to act.</summary>
public enum ClusterOutlookKind
{
    /// <summary>The daemon has reported a kind that this version of the SDK does not know.</summary>
    Unknown = 0,

    /// <summary>The resource serves.</summary>
    Serving = 1,

    /// <summary>The cluster is not meant to run the resource now, for example because an operator has stopped it.</summary>
    Idle = 2,

    /// <summary>The cluster acts by itself, within <see cref="ClusterOutlook.TimeLeft"/>.</summary>
    Until = 3,

    /// <summary>Nothing changes until an operator applies a remedy or the fault ends.</summary>
    Needs = 4,
}

/// <summary>What happens next to a resource or to quorum. Every wait has a deadline or a remedy.</summary>
/// <param name="Kind">Whether the resource serves, and if not, who has to act.</param>
/// <param name="Remedies">What an operator can do, with the least harmful first.</param>
public sealed record ClusterOutlook(ClusterOutlookKind Kind, IReadOnlyList<ClusterRemedy> Remedies)
{
    /// <summary>The stable code of what the cluster is doing, for example <c>fencing</c>, or empty.</summary>
    public string Step { get; init; } = "";

    /// <summary>
    /// The time within which that step ends, when the daemon answered. Negative if it is overdue, and null without a step.
    /// </summary>
    public TimeSpan? TimeLeft { get; init; }

    /// <summary>One sentence that names the step and the time that is left, or empty. Do not match on it.</summary>
    public string Text { get; init; } = "";

    /// <summary>Compares the remedies by value, so that two readings of the same state are equal.</summary>
    public bool Equals(ClusterOutlook? other) =>
        other is not null && (Kind, Step, TimeLeft, Text) == (other.Kind, other.Step, other.TimeLeft, other.Text)
        && Remedies.SequenceEqual(other.Remedies);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Kind, Step, TimeLeft, Remedies.Count);

    internal static ClusterOutlook? FromProto(Outlook? outlook) => outlook is null ? null : new(
        Enum.IsDefined((ClusterOutlookKind)outlook.Kind) ? (ClusterOutlookKind)outlook.Kind : ClusterOutlookKind.Unknown,
        [.. outlook.Remedies.Select(
            static each => new ClusterRemedy(each.Code, each.Text, each.Command, each.On, each.Precondition, each.Cost))])
    {
        Step = outlook.Step,
        TimeLeft = outlook.Kind == OutlookKind.Until ? TimeSpan.FromMilliseconds(outlook.LeftMs) : null,
        Text = outlook.Text,
    };
}

/// <summary>One way to end a wait.</summary>
/// <param name="Code">The stable code of the action, for example <c>confirm-down</c>.</param>
/// <param name="Text">One sentence with the action, its precondition and its cost. Do not match on it.</param>
/// <param name="Command">The shell command, or empty for manual work.</param>
/// <param name="On">The name of the node on which to run the command, or empty if any member will do.</param>
/// <param name="Precondition">What an operator must make sure of first, because the cluster cannot check it, or empty.</param>
/// <param name="Cost">What the action gives up, or risks without its precondition, or empty.</param>
public sealed record ClusterRemedy(string Code, string Text, string Command, string On, string Precondition, string Cost);
