using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Status;

/// <summary>The output of <c>mbr quorum set-expected</c>.</summary>
internal sealed record ExpectedVotesJson(ulong Expected, ulong Needed) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.ExpectedVotesJson;
}

/// <summary>The output of <c>mbr quorum set-votes</c>.</summary>
internal sealed record NodeVotesJson(uint Id, string Name, ulong Votes, ulong Expected) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.NodeVotesJson;
}

/// <summary>The output of <c>mbr quorum cancel-wait-for-all</c>.</summary>
internal sealed record WaitForAllCancelledJson(bool Cancelled) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => StatusJsonContext.Default.WaitForAllCancelledJson;
}
