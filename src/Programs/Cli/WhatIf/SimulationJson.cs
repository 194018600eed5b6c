using System.Text.Json.Serialization.Metadata;
using Membership.Cli.Resources;
using Membership.Cli.Status;
using Membership.V1;

namespace Membership.Cli.WhatIf;

/// <summary>The output of <c>mbr whatif</c>.</summary>
internal sealed record SimulationJson(
    IEnumerable<SupposedEventJson> Supposed, QuorumSummaryJson Quorum, IEnumerable<string?> Members,
    IEnumerable<SupposedChangeJson> Changes, IEnumerable<string> Notes, string NextFailure, ulong Era, ulong Place) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => WhatIfJsonContext.Default.SimulationJson;

    public static SimulationJson From(IEnumerable<WhatIfEvent> events, SimulateResponse result, ResourceFormatter names) => new(
        events.Select(static each => new SupposedEventJson(each.Title, each.Command, each.UndoCommand)),
        new QuorumSummaryJson(result.Quorate, result.Votes, result.VotesNeeded, result.VotesExpected, result.QuorumReason),
        result.Members.Select(names.GetNodeName), result.Changes.Select(change => SupposedChangeJson.Create(change, names)), result.Notes,
        result.NextFailure, result.Era, result.Place);
}

/// <summary>A simulated event, with the commands that apply and undo it, if there are any.</summary>
internal sealed record SupposedEventJson(string Title, string? Command, string? Undo);

/// <summary>A resource that would move, start or stop, with its expected downtime.</summary>
internal sealed record SupposedChangeJson(
    string Name, string? From, string? To, string Reason, long SilentMs, long SilentMaxMs, bool NeedsOperator)
{
    public static SupposedChangeJson Create(SupposedChange change, ResourceFormatter names) => new(
        change.Name, names.GetNodeName(change.From), names.GetNodeName(change.To), change.Reason, change.SilentMs, change.SilentMaxMs,
        change.NeedsOperator);
}
