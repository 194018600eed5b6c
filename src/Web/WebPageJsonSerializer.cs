using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Membership.V1;

namespace Membership.Web;

/// <summary>
/// Serializes cluster state to JSON for the web page. Durations are serialized separately, so that the snapshot of an idle cluster does not
/// change.
/// </summary>
/// <param name="showsReasons">
/// True to include messages that may quote program output and fence devices. Otherwise <see cref="Redaction"/> applies.
/// </param>
public sealed class WebPageJsonSerializer(bool showsReasons)
{
    // Relaxed escaping is safe: the page parses the JSON and inserts values only as text.
    private static readonly JsonSerializerOptions SerializerOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Serializes a snapshot of the cluster, without durations.</summary>
    /// <param name="status">The status of the daemon whose view the page shows.</param>
    /// <param name="resources">That daemon's resource table.</param>
    /// <param name="quorum">That daemon's quorum state, if known.</param>
    /// <param name="otherPartitions">The status of one daemon in each other partition, or null if the page reads from one daemon.</param>
    public string SerializeSnapshot(
        GetStatusResponse status, ResourceTable resources, V1.Quorum? quorum, IReadOnlyList<GetStatusResponse>? otherPartitions = null)
    {
        var snapshot = new JsonObject
        {
            ["cluster"] = status.Cluster,
            ["asked"] = status.NodeName,
            ["version"] = status.Version,
            ["state"] = status.State switch { ClusterState.Healthy => "healthy", ClusterState.Degraded => "degraded", _ => "no-quorum" },
            ["next"] = status.NextFailure,
            ["quorum"] = new JsonObject
            {
                ["quorate"] = status.Quorate,
                ["votes"] = status.Votes,
                ["needed"] = status.VotesNeeded,
                ["expected"] = status.VotesExpected,
                ["reason"] = status.QuorumReason,
            },
            ["nodes"] = ToJsonArray(status.Nodes, node => ToJson(node, resources.Nodes.FirstOrDefault(each => each.Node == node.Node))),
            ["services"] = ToJsonArray(resources.Resources, ToJson),
            ["problems"] = ToJsonArray(
                status.Problems.Where(static problem => problem.HiddenMs == 0),
                problem => ToJson(showsReasons ? problem : Redaction.Redact(problem))),
        };
        if (quorum?.Witness is { } witness)
        {
            snapshot["witness"] = new JsonObject
            {
                ["address"] = witness.Address,
                ["votes"] = witness.Votes,
                ["granted"] = witness.Granted,
                ["reason"] = showsReasons ? witness.Reason : "",
            };
        }

        if (resources.Resources.Where(static each => each.Balancer is not null).ToList() is [_, ..] balancers)
            snapshot["balancers"] = ToJsonArray(balancers, ToBalancerJson);
        if (otherPartitions is not null) snapshot["via"] = status.Node;
        if (otherPartitions is { Count: > 0 })
            snapshot["partitions"] = ToJsonArray(otherPartitions.Append(status).OrderBy(static each => each.Node), ToPartitionJson);
        return snapshot.ToJsonString(SerializerOptions);
    }

    /// <summary>Serializes the current time and how long each node has been in its current state.</summary>
    /// <param name="status">The status that contains the durations.</param>
    /// <param name="age">The time since <paramref name="status"/> was read. It is added to each duration.</param>
    /// <param name="now">The wall-clock time.</param>
    public static string SerializeDurations(GetStatusResponse status, TimeSpan age, DateTimeOffset now) => new JsonObject
    {
        ["now"] = now.ToUnixTimeMilliseconds(),
        ["since_ms"] = new JsonObject(
            status.Nodes.Select(node => KeyValuePair.Create(node.Name, (JsonNode?)(node.SinceMs + (long)age.TotalMilliseconds)))),
    }.ToJsonString(SerializerOptions);

    /// <summary>Serializes the result of a what-if simulation.</summary>
    /// <param name="simulation">The simulation result.</param>
    /// <param name="command">The command that would carry out the scenario, or empty if it cannot be carried out from here.</param>
    public string SerializeSimulation(SimulateResponse simulation, string command = "") => new JsonObject
    {
        ["command"] = command,
        ["era"] = $"{simulation.Era}",       // a string, because a JavaScript number would lose precision
        ["place"] = $"{simulation.Place}",
        ["quorate"] = simulation.Quorate,
        ["quorum"] = simulation.QuorumReason,
        ["next"] = simulation.NextFailure,
        ["notes"] = showsReasons ? ToJsonArray(simulation.Notes, static note => note) : [],
        ["members"] = ToJsonArray(simulation.Members, static member => member),
        ["changes"] = ToJsonArray(simulation.Changes, change => new JsonObject
        {
            ["name"] = change.Name,
            ["from"] = change.From,
            ["to"] = change.To,
            ["reason"] = showsReasons ? change.Reason : "",
            ["silent_ms"] = change.SilentMs,
            ["silent_max_ms"] = change.SilentMaxMs,
            ["needs_operator"] = change.NeedsOperator,
        }),
    }.ToJsonString(SerializerOptions);

    /// <summary>Serializes the event history.</summary>
    public string SerializeHistory(GetHistoryResponse history) => new JsonObject
    {
        ["events"] = ToJsonArray(history.Events, historyEvent => ToJson(showsReasons ? historyEvent : Redaction.Redact(historyEvent))),
    }.ToJsonString(SerializerOptions);

    public static JsonArray ToJsonArray<T>(IEnumerable<T> items, Func<T, JsonNode?> convert) => new([.. items.Select(convert)]);

    /// <summary>
    /// Returns whether the page highlights an event as a failure: a lost, fenced or reset node, lost quorum, or a resource that
    /// failed or is down.
    /// </summary>
    /// <remarks>
    /// An event's id ends with a code: "lost" or "left" for departed members, the new state for a resource, and the outcome for
    /// fencing. The codes are the same in every release.
    /// </remarks>
    private static bool IsFailure(HistoryEvent historyEvent) => (historyEvent.Kind, historyEvent.Id.Split(' ')[^1])
        is ("no-quorum" or "machine" or "failure", _) or ("view", "lost") or ("resource", "Failed" or "Blocked")
        or ("fencing", "watchdog-reset");

    /// <summary>Converts one event of the history, without redaction.</summary>
    public static JsonObject ToJson(HistoryEvent historyEvent)
    {
        var json = new JsonObject
        {
            ["at"] = historyEvent.UnixMs,
            ["kind"] = historyEvent.Kind,
            ["text"] = historyEvent.Text,
            ["reason"] = historyEvent.Reason,
            ["failure"] = IsFailure(historyEvent),
            ["silent_ms"] = historyEvent.SilentMs,
            ["owner"] = historyEvent.Owner,
            ["members"] = ToJsonArray(historyEvent.Members, static member => member),
        };
        if (historyEvent.Kind == "resource") json["service"] = historyEvent.About[0];
        return json;
    }

    private static JsonObject ToPartitionJson(GetStatusResponse status) => new()
    {
        ["via"] = status.Node,
        ["members"] = ToJsonArray(status.Nodes.Where(static node => node.State == NodeState.Member), static node => node.Node),
        ["quorate"] = status.Quorate,
        ["votes"] = status.Votes,
        ["needed"] = status.VotesNeeded,
    };

    private static JsonObject ToJson(NodeStatus node, ResourceNode? resourceNode) => new()
    {
        ["id"] = node.Node,
        ["name"] = node.Name,
        ["votes"] = node.Votes,
        ["state"] = node.State switch { NodeState.Member => "member", NodeState.HeldOut => "held-out", _ => "unreachable" },
        ["absence"] = node.Absence,
        ["standby"] = resourceNode?.Standby ?? false,
        ["confirmed_down"] = resourceNode?.ConfirmedDown ?? false,
        ["links"] = new JsonObject(
            node.Links.Select(static link =>
                KeyValuePair.Create(
                    link.Name, (JsonNode?)(link.State switch { LinkState.Up => "up", LinkState.OneWay => "one-way", _ => "down" })))),
    };

    private JsonObject ToJson(ResourceStatus resource) => new()
    {
        ["name"] = resource.Name,
        ["state"] = resource.State.ToString().ToLowerInvariant(),
        ["owner"] = resource.Owner,
        ["with"] = resource.With,
        ["copy_of"] = resource.CopyOf,
        ["stopped"] = resource.Stopped,
        ["held"] = resource.Held,
        ["needs_operator"] = resource.NeedsOperator,
        ["reason"] = showsReasons ? resource.Reason : "",
        ["not_ready"] = ToJsonArray(resource.NotReady, node => new JsonObject
        {
            ["node"] = node.Node,
            ["code"] = node.Code,
            ["reason"] = showsReasons ? node.Reason : "",
        }),
        ["copy"] = resource.Copy is { } copy ? ToJson(resource.CopyOf, copy) : null,
    };

    private JsonObject ToBalancerJson(ResourceStatus resource) => new()
    {
        ["name"] = resource.Name,
        ["address"] = showsReasons ? resource.Balancer.Address : "",
        ["servers"] = ToJsonArray(resource.Balancer.Servers.Index(), each => new JsonObject
        {
            // The address is a quotation from the configuration file.
            ["name"] = showsReasons ? each.Item.Name : $"server {each.Index + 1}",
            ["mode"] = each.Item.Fallback ? "fallback" : each.Item.Mode.ToString().ToLowerInvariant(),
            ["health"] = each.Item.Health switch { BalancerServerHealth.Up => "up", BalancerServerHealth.Down => "down", _ => "" },
            ["failure"] = showsReasons ? each.Item.Failure : "",
            ["weight"] = each.Item.Weight,
            ["connections"] = resource.Balancer.Observed ? each.Item.Connections : null,
        }),
    };

    private static JsonObject ToJson(string resource, CopyStatus copy) => new()
    {
        ["of"] = resource,
        ["node"] = copy.Node,
        ["role"] = copy.Role switch { CopyRole.Primary => "primary", CopyRole.Secondary => "secondary", _ => "" },
        ["sync_state"] = copy.SyncState == CopySyncState.Unspecified
            ? ""
            : JsonNamingPolicy.KebabCaseLower.ConvertName($"{copy.SyncState}"),
        ["lag_bytes"] = copy.HasLagBytes ? copy.LagBytes : null,
        ["progress"] = copy.HasProgress ? copy.Progress : null,
        ["replay_lag_bytes"] = copy.HasReplayLagBytes ? copy.ReplayLagBytes : null,
        ["position"] = copy.Position,
        ["pending_restart"] = copy.PendingRestart,
    };

    private static JsonObject ToJson(Problem problem) => new()
    {
        ["id"] = problem.Id,
        ["level"] = problem.Level.ToString().ToLowerInvariant(),
        ["text"] = problem.Text,
        ["next"] = problem.Next,
        ["command"] = problem.Command,
        ["on"] = problem.On,
    };
}
