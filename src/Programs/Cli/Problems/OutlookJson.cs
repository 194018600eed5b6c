using Membership.V1;

namespace Membership.Cli.Problems;

/// <summary>What happens next to a resource or to quorum.</summary>
/// <param name="Step">Null unless the cluster acts by itself.</param>
/// <param name="LeftMs">The time within which that step ends. Negative if it is overdue.</param>
internal sealed record OutlookJson(string Kind, string? Step, long? LeftMs, string Text, IEnumerable<RemedyJson> Remedies)
{
    /// <summary>Returns null if the daemon has reported no outlook.</summary>
    public static OutlookJson? From(Outlook? outlook) => outlook is null ? null : new(
        KebabCaseEnumNames.Format(outlook.Kind), outlook.Step.Length > 0 ? outlook.Step : null,
        outlook.Kind == OutlookKind.Until ? outlook.LeftMs : null, outlook.Text,
        outlook.Remedies.Select(static each => new RemedyJson(each.Code, each.Text, each.Command, each.On, each.Precondition, each.Cost)));
}

/// <summary>One way to end a wait.</summary>
internal sealed record RemedyJson(string Code, string Text, string Command, string On, string Precondition, string Cost);
