using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.V1;

namespace Membership.Web;

/// <summary>Serializes the API's messages for the web page.</summary>
/// <param name="showsReasons">
/// True to include addresses, and messages that give reasons or name fence devices. Otherwise <see cref="Redaction"/> applies.
/// </param>
public sealed class WebPageJsonSerializer(bool showsReasons)
{
    // Relaxed escaping is safe: the page parses the JSON and inserts values only as text.
    private static readonly PictureJsonContext Types = new(new JsonSerializerOptions
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
    });

    /// <summary>Serializes a snapshot of the cluster, without durations.</summary>
    /// <param name="status">The status of the daemon whose view the page shows.</param>
    /// <param name="resources">That daemon's resource table.</param>
    /// <param name="quorum">That daemon's quorum state, if known.</param>
    /// <param name="otherPartitions">The status of one daemon in each other partition, or null if the page reads from one daemon.</param>
    public string SerializeSnapshot(
        GetStatusResponse status, ResourceTable resources, V1.Quorum? quorum, IReadOnlyList<GetStatusResponse>? otherPartitions = null)
    {
        var balancers = resources.Resources.Where(static each => each.Balancer is not null).ToList();
        var picture = new PagePicture(
            status.Cluster, status.NodeName, status.Version,
            status.State switch { ClusterState.Healthy => "healthy", ClusterState.Degraded => "degraded", _ => "no-quorum" },
            status.NextFailure, new PageQuorum(status.Quorate, status.Votes, status.VotesNeeded, status.VotesExpected, status.QuorumReason),
            status.Nodes.Select(node => PageNode.From(node, resources.Nodes.FirstOrDefault(each => each.Node == node.Node), showsReasons)),
            resources.Resources.Select(resource => PageResource.From(resource, showsReasons)),
            status.Problems.Where(static problem => problem is { HiddenMs: 0, ShownWith: "" })
                .Select(problem => PageProblem.From(showsReasons ? problem : Redaction.Redact(problem))),
            status.DownServices)
        {
            Witness = quorum?.Witness is { } witness
                ? new PageWitness(witness.Address, witness.Votes, witness.Connected, witness.Granted, showsReasons ? witness.Reason : "")
                : null,
            Balancers = balancers.Count > 0 ? balancers.Select(each => PageBalancer.From(each, showsReasons)) : null,
            Via = otherPartitions is null ? null : status.Node,
            Partitions = otherPartitions is { Count: > 0 }
                ? otherPartitions.Append(status).OrderBy(static each => each.Node).Select(PagePartition.From)
                : null,
        };
        return JsonSerializer.Serialize(picture, Types.PagePicture);
    }

    /// <summary>Serializes the current time and how long each node has been in its current state.</summary>
    public static string SerializeHeartbeat(PageSnapshot snapshot)
    {
        var durations = snapshot.Status.Nodes.DistinctBy(static node => node.Name)
            .ToDictionary(static node => node.Name, node => node.SinceMs + (long)snapshot.Age.TotalMilliseconds);
        var heartbeat = new PageHeartbeat(TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds(), durations, snapshot.Digest);
        return JsonSerializer.Serialize(heartbeat, Types.PageHeartbeat);
    }

    /// <summary>Serializes the result of a what-if simulation.</summary>
    /// <param name="command">The command that would carry out the scenario, or empty if it cannot be carried out from here.</param>
    /// <param name="effect">With a command, the digest of its effect.</param>
    public string SerializeSimulation(SimulateResponse simulation, string command = "", string effect = "") =>
        JsonSerializer.Serialize(PageSimulation.From(simulation, command, effect, showsReasons), Types.PageSimulation);

    public string SerializeHistory(GetHistoryResponse history) => JsonSerializer.Serialize(
        new PageHistory(history.Events.Select(each => PageEvent.From(showsReasons ? each : Redaction.Redact(each))), history.Older),
        Types.PageHistory);

    public static string SerializeState(GetStateAtResponse state) =>
        JsonSerializer.Serialize(PagePastState.From(state), Types.PagePastState);
}

/// <summary>The generated serializer for the responses of <see cref="PageRoutes"/>.</summary>
[JsonSourceGenerationOptions(GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(PagePicture))]
[JsonSerializable(typeof(PageHeartbeat))]
[JsonSerializable(typeof(PageSimulation))]
[JsonSerializable(typeof(PageHistory))]
[JsonSerializable(typeof(PagePastState))]
internal sealed partial class PictureJsonContext : JsonSerializerContext;
