using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>A line of <c>mbr demo</c> that reports an event.</summary>
internal sealed record DemoNoteJson(long AtMs, string Text) : IJsonDocument
{
    public const string EventName = "note";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => DemoJsonContext.Default.DemoNoteJson;
}

/// <summary>The note at the end of a scripted step, with the requests that were sent during the step.</summary>
internal sealed record DemoStepJson(
    [property: JsonPropertyOrder(-1)] long AtMs,
    [property: JsonPropertyOrder(-1)] string Text,
    [property: JsonPropertyOrder(-1)] string Step,
    [property: JsonPropertyOrder(-1)] bool Passed,
    [property: JsonIgnore] RequestStatisticsJson Statistics) : RequestStatisticsJson(Statistics), IJsonDocument
{
    [JsonPropertyOrder(-2), AllowedValues(DemoNoteJson.EventName)]
    public string Event { get; } = DemoNoteJson.EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => DemoJsonContext.Default.DemoStepJson;
}

/// <summary>The line of <c>mbr demo</c> that reports the state of the cluster once a second.</summary>
internal sealed record DemoStateJson(
    long AtMs,
    long MessagesCompared,
    long Differences,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] DemoServiceJson? Service,
    IEnumerable<DemoPartitionJson> Components) : IJsonDocument
{
    private const string EventName = "state";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => DemoJsonContext.Default.DemoStateJson;

    public static DemoStateJson From(DemoClusterState state) => new(
        AtMs: (long)state.Elapsed.TotalMilliseconds, MessagesCompared: state.OrderVerifier.ConfirmedMessageCount,
        Differences: state.OrderVerifier.DifferenceCount,
        state.ServiceStatus is { } service ? DemoServiceJson.From(service, state.Availability.Statistics) : null,
        Components: state.OrderVerifier.GetPartitions().Select(DemoPartitionJson.From));
}

/// <summary>The state and the owner of the demo's service.</summary>
internal sealed record DemoServiceJson(
    [property: JsonPropertyOrder(-1)] string State,
    [property: JsonPropertyOrder(-1)] uint Node,
    [property: JsonIgnore] RequestStatisticsJson Statistics) : RequestStatisticsJson(Statistics)
{
    public static DemoServiceJson From(ResourceStatus service, RequestStatistics statistics) =>
        new(service.State.ToString().ToLowerInvariant(), Node: service.Owner, RequestStatisticsJson.From(statistics));
}

/// <summary>The outcomes of the requests to the demo's service, and its longest downtime.</summary>
internal record RequestStatisticsJson(int Answers, int Lost, int SecondOwner, long SilenceMs)
{
    public static RequestStatisticsJson From(RequestStatistics statistics) => new(
        Answers: statistics.Succeeded, Lost: statistics.Failed, SecondOwner: statistics.SplitBrainResponses,
        SilenceMs: (long)Math.Round(statistics.LongestDowntime.TotalMilliseconds));
}

/// <summary>A partition, with the number and the hash of the messages that all its nodes have delivered.</summary>
internal sealed record DemoPartitionJson(string View, IEnumerable<int> Nodes, long Messages, string Hash)
{
    public static DemoPartitionJson From(PartitionOrderStatus partition) =>
        new(partition.View, partition.Nodes, partition.CommonMessages, DemoText.FormatHash(partition.Hash));
}
