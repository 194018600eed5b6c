using System.Text.Json.Serialization;

namespace Membership.Cli.Status;

/// <summary>
/// The generated serializer for the JSON output of <c>mbr status</c> and of the commands that show nodes, links, views and quorum.
/// </summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization, PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(StatusJson))]
[JsonSerializable(typeof(NodeListJson))]
[JsonSerializable(typeof(LinkListJson))]
[JsonSerializable(typeof(LinkMatrixJson))]
[JsonSerializable(typeof(QuorumJson))]
[JsonSerializable(typeof(QuorumEventJson))]
[JsonSerializable(typeof(ExpectedVotesJson))]
[JsonSerializable(typeof(NodeVotesJson))]
[JsonSerializable(typeof(WaitForAllCancelledJson))]
[JsonSerializable(typeof(ViewListJson))]
[JsonSerializable(typeof(ViewEventJson))]
[JsonSerializable(typeof(VersionJson))]
internal sealed partial class StatusJsonContext : JsonSerializerContext;
