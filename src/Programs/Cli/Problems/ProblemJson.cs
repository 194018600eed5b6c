using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Problems;

/// <summary>The output of <c>mbr problem list</c>.</summary>
internal sealed record ProblemListJson(IEnumerable<ProblemJson> Problems, string NextFailure) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ProblemsJsonContext.Default.ProblemListJson;
}

/// <summary>A problem of the cluster, and the output of <c>mbr problem hide</c> and <c>show</c>.</summary>
internal sealed record ProblemJson(
    string Id, long SinceMs, string Level, string About, string Text, string Next, string Command, string On, long HiddenMs,
    IEnumerable<uint> ToldBy, IEnumerable<string> MergedIds,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? ShownWith,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] OutlookJson? Outlook) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ProblemsJsonContext.Default.ProblemJson;

    public static ProblemJson From(Problem problem) => new(
        problem.Id, problem.SinceMs, KebabCaseEnumNames.Format(problem.Level), problem.About, problem.Text, problem.Next, problem.Command,
        problem.On, problem.HiddenMs, problem.ToldBy, problem.MergedIds, problem.ShownWith.Length > 0 ? problem.ShownWith : null,
        OutlookJson.From(problem.Outlook));
}
