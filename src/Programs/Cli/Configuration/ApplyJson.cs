using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Changes;
using Membership.Cli.Resources;

namespace Membership.Cli.Configuration;

/// <summary>The output of <c>mbr config apply</c> and of the other commands that change a managed configuration.</summary>
internal sealed record ApplyJson(
    [property: JsonPropertyOrder(-1)] ulong Version,
    [property: JsonPropertyOrder(-1)] ulong BaseVersion,
    [property: JsonPropertyOrder(-1)] bool Unchanged,
    [property: JsonPropertyOrder(-1)] bool Committed,
    [property: JsonPropertyOrder(-1)] bool Activated,
    [property: JsonIgnore] ChangePreviewJson Preview,
    [property: JsonPropertyOrder(1)] IEnumerable<NodeProgressJson> Nodes,
    [property: JsonPropertyOrder(1)] IEnumerable<ResourceSummaryJson> Resources,
    [property: JsonPropertyOrder(1)] IEnumerable<string> Next) : ChangePreviewJson(Preview), IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.ApplyJson;
}

/// <summary>The consequences of a configuration change.</summary>
internal record ChangePreviewJson(
    IEnumerable<LineChangeJson> Lines, IEnumerable<string> ChangedSecrets, IEnumerable<PredictedMoveJson> Moves,
    IEnumerable<string> AbsentNodes, IEnumerable<string> RestartSettings, IEnumerable<string> Warnings, IEnumerable<string> Kept,
    string QuorumBefore, string QuorumAfter, IEnumerable<string> Weakenings)
{
    public static ChangePreviewJson From(ChangePreview preview) => new(
        preview.Lines.Select(LineChangeJson.From), preview.DryRun.ChangedSecrets,
        preview.Moves.Select(move => new PredictedMoveJson(
            move.Name, preview.GetNodeName(move.From), preview.GetNodeName(move.To), move.Reason, move.NeedsOperator)),
        preview.DryRun.AbsentNodes, preview.DryRun.RestartSettings, preview.DryRun.Warnings, preview.Simulation.ResourceNotes,
        preview.DryRun.QuorumBefore, preview.DryRun.QuorumAfter, preview.Weakenings);
}

/// <summary>A line that an edit adds (<c>new</c>) or removes (<c>old</c>).</summary>
internal sealed record LineChangeJson(
    int Line,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? New,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Old)
{
    public static LineChangeJson From(LineChange line) =>
        new(line.Number, New: line.IsAdded ? line.Text : null, Old: line.IsAdded ? null : line.Text);
}

/// <summary>A resource that the change would move, start, stop or restart.</summary>
internal sealed record PredictedMoveJson(string Name, string? From, string? To, string Reason, bool NeedsOperator);

/// <summary>The progress of one node towards a version of the configuration.</summary>
internal sealed record NodeProgressJson(string Name, string State, string Message)
{
    public static NodeProgressJson From(NodeProgress node) => new(node.Name, node.State, node.Message);
}

/// <summary>The output of <c>mbr config apply --local</c>.</summary>
internal sealed record LocalStartJson(string File, bool Local, bool Committed, IEnumerable<string> Next) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.LocalStartJson;
}

/// <summary>The output of <c>mbr config edit</c> if the file was not changed.</summary>
internal sealed record UnchangedEditJson(bool Unchanged) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => ConfigurationJsonContext.Default.UnchangedEditJson;
}
