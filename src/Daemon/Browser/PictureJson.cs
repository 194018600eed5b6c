using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Membership.Daemon.Telemetry;
using Membership.V1;

namespace Membership.Daemon.Browser;

/// <summary>Serializes cluster state to JSON for the web page. Durations are serialized separately, so that the snapshot of an idle cluster does not change.</summary>
/// <param name="showsReasons">True to include messages that may quote program output and fence devices. Otherwise <see cref="Redaction"/> applies.</param>
internal sealed class PictureJson(bool showsReasons)
{
    private static readonly JsonSerializerOptions Plain = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };   // relaxed escaping is safe: the page parses the JSON and inserts values only as text

    /// <summary>Serializes a snapshot of the cluster, without durations.</summary>
    public string Of(GetStatusResponse status, ResourceTable resources, V1.Quorum? quorum)
    {
        var picture = new JsonObject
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
            ["nodes"] = List(status.Nodes, node => Of(node, resources.Nodes.FirstOrDefault(each => each.Node == node.Node))),
            ["services"] = List(resources.Resources, Of),
            ["problems"] = List(
                status.Problems.Where(static problem => problem.HiddenMs == 0),
                problem => Of(showsReasons ? problem : Redaction.Of(problem))),
        };
        if (quorum?.Witness is { } witness)
        {
            picture["witness"] = new JsonObject
            {
                ["address"] = witness.Address,
                ["votes"] = witness.Votes,
                ["granted"] = witness.Granted,
                ["reason"] = showsReasons ? witness.Reason : "",
            };
        }

        return picture.ToJsonString(Plain);
    }

    /// <summary>Serializes the current time and how long each node has been in its current state.</summary>
    /// <param name="status">The status that contains the durations.</param>
    /// <param name="age">The time since <paramref name="status"/> was read. It is added to each duration.</param>
    /// <param name="now">The wall-clock time.</param>
    public static string Ages(GetStatusResponse status, TimeSpan age, DateTimeOffset now) => new JsonObject
    {
        ["now"] = now.ToUnixTimeMilliseconds(),
        ["since_ms"] = new JsonObject(status.Nodes.Select(node => KeyValuePair.Create(node.Name, (JsonNode?)(node.SinceMs + (long)age.TotalMilliseconds)))),
    }.ToJsonString(Plain);

    /// <summary>Serializes the result of a what-if simulation.</summary>
    /// <param name="then">The simulation result.</param>
    /// <param name="command">The command that would carry out the scenario, or empty if it cannot be carried out from here.</param>
    public string Of(SimulateResponse then, string command = "") => new JsonObject
    {
        ["command"] = command,
        ["era"] = $"{then.Era}",       // a string, because a JavaScript number would lose precision
        ["place"] = $"{then.Place}",
        ["quorate"] = then.Quorate,
        ["quorum"] = then.QuorumReason,
        ["next"] = then.NextFailure,
        ["notes"] = showsReasons ? List(then.Notes, static note => note) : [],
        ["members"] = List(then.Members, static member => member),
        ["changes"] = List(then.Changes, change => new JsonObject
        {
            ["name"] = change.Name,
            ["from"] = change.From,
            ["to"] = change.To,
            ["reason"] = showsReasons ? change.Reason : "",
            ["silent_ms"] = change.SilentMs,
            ["needs_operator"] = change.NeedsOperator,
        }),
    }.ToJsonString(Plain);

    /// <summary>Serializes the event history.</summary>
    public string Of(GetHistoryResponse history) => new JsonObject
    {
        ["events"] = List(history.Events, happened => Of(showsReasons ? happened : Redaction.Of(happened))),
    }.ToJsonString(Plain);

    private static JsonArray List<T>(IEnumerable<T> items, Func<T, JsonNode?> each) => new([.. items.Select(each)]);

    private static JsonObject Of(HistoryEvent happened)
    {
        var told = new JsonObject
        {
            ["at"] = happened.UnixMs,
            ["kind"] = happened.Kind,
            ["text"] = happened.Text,
            ["reason"] = happened.Reason,
            ["silent_ms"] = happened.SilentMs,
            ["owner"] = happened.Owner,
            ["members"] = List(happened.Members, static member => member),
        };
        if (happened.Kind == "resource") told["service"] = happened.About[0];
        return told;
    }

    private static JsonObject Of(NodeStatus node, ResourceNode? power) => new()
    {
        ["id"] = node.Node,
        ["name"] = node.Name,
        ["votes"] = node.Votes,
        ["state"] = node.State switch { NodeState.Member => "member", NodeState.HeldOut => "held-out", _ => "unreachable" },
        ["absence"] = node.Absence,
        ["standby"] = power?.Standby ?? false,
        ["confirmed_down"] = power?.ConfirmedDown ?? false,
        ["links"] = new JsonObject(node.Links.Select(static link => KeyValuePair.Create(link.Name, (JsonNode?)(link.State switch { LinkState.Up => "up", LinkState.OneWay => "one-way", _ => "down" })))),
    };

    private JsonObject Of(ResourceStatus resource) => new()
    {
        ["name"] = resource.Name,
        ["state"] = resource.State.ToString().ToLowerInvariant(),
        ["owner"] = resource.Owner,
        ["with"] = resource.With,
        ["needs_operator"] = resource.NeedsOperator,
        ["reason"] = showsReasons ? resource.Reason : "",
    };

    private static JsonObject Of(Problem problem) => new()
    {
        ["id"] = problem.Id,
        ["level"] = problem.Level.ToString().ToLowerInvariant(),
        ["text"] = problem.Text,
        ["next"] = problem.Next,
        ["command"] = problem.Command,
        ["on"] = problem.On,
    };
}
