using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>The output of <c>mbr quorum status</c>.</summary>
/// <param name="View">Null before the daemon's first view.</param>
/// <param name="Witness">Null if no witness is configured.</param>
/// <param name="Rules">The cluster's protocol version.</param>
internal record QuorumJson(
    bool Quorate, ulong Votes, ulong Needed, ulong Expected, string Reason, string Mode, IEnumerable<string> Flags, QuorumViewJson? View,
    IEnumerable<QuorumMemberJson> Members, ulong Epoch, bool Synchronizing, QuorumWitnessJson? Witness, ulong Revision, long TNs,
    long QuorateUntilNs, long ExclusiveFromNs, long QuorateForMs, long ExclusiveInMs, uint Rules,
    IEnumerable<uint> RulesAwait,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] OutlookJson? Outlook) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.QuorumJson;

    public static QuorumJson From(Quorum quorum) => new(
        quorum.Quorate, quorum.Votes, quorum.VotesNeeded, quorum.VotesExpected, quorum.Reason, quorum.Mode, quorum.Flags,
        quorum.View is { } view ? new QuorumViewJson(view.Number, view.Id) : null,
        quorum.Members.Select(static member => new QuorumMemberJson(member.Node, member.Name, member.Votes, member.Present)), quorum.Epoch,
        quorum.Synchronizing, quorum.Witness is { } witness ? QuorumWitnessJson.From(witness) : null, quorum.Revision, quorum.TNs,
        quorum.QuorateUntilNs, quorum.ExclusiveFromNs, quorum.QuorateForMs, quorum.ExclusiveInMs, quorum.Rules, quorum.RulesAwait,
        OutlookJson.From(quorum.Outlook));
}

/// <summary>A line of <c>mbr quorum watch</c>.</summary>
internal sealed record QuorumEventJson([property: JsonIgnore] QuorumJson Quorum) : QuorumJson(Quorum), IJsonDocument
{
    private const string EventName = "quorum";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.QuorumEventJson;
}

/// <summary>The view to which a quorum state applies.</summary>
internal sealed record QuorumViewJson(ulong Number, string RingId);

/// <summary>A node and its votes.</summary>
internal sealed record QuorumMemberJson(uint Id, string Name, ulong Votes, bool Present);

/// <summary>The witness, and whether it grants its votes to this partition.</summary>
internal sealed record QuorumWitnessJson(
    string Address, string Algorithm, ulong Votes, bool Connected, bool Granted, ulong Epoch, long LeaseMs, string Reason)
{
    public static QuorumWitnessJson From(WitnessState witness) => new(
        witness.Address, witness.Algorithm, witness.Votes, witness.Connected, witness.Granted, witness.Epoch, witness.LeaseMs,
        witness.Reason);
}
