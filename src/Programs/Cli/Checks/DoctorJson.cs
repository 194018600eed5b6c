using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Checks;

/// <summary>The output of <c>mbr doctor</c>.</summary>
internal sealed record DoctorJson(int Exit, IEnumerable<DoctorFindingJson> Findings) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ChecksJsonContext.Default.DoctorJson;
}

/// <summary>The result of one diagnosis, with the suggested fix.</summary>
internal sealed record DoctorFindingJson(
    string Check,
    [property: AllowedValues("ok", "warning", "critical", DoctorFindingJson.Skipped)] string State,
    string Text,
    string Fix)
{
    private const string Skipped = "skipped";

    public static DoctorFindingJson From(DoctorFinding finding) =>
        new(finding.Check, finding.State is { } state ? CheckResult.FormatState(state) : Skipped, finding.Text, finding.Fix);
}
