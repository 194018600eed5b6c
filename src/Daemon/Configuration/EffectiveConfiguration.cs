using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Daemon.Configuration;

/// <summary>Formats the effective configuration, including defaults and derived timers, for <c>mbr config show --effective</c>.</summary>
internal static class EffectiveConfiguration
{
    private static readonly JsonSerializerOptions Relaxed = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Lists all effective settings in a fixed order.</summary>
    public static IEnumerable<Value> Values(ClusterConfiguration c)
    {
        yield return Word("cluster", c.Cluster);
        yield return Word("config_file", c.File);
        yield return Word("config_digest", c.Digest.ToString("x16", CultureInfo.InvariantCulture));
        yield return Word("key_file", c.KeyFile);
        yield return Word("timing.profile", c.Timing.Profile);
        yield return Time("timing.token", c.Timing.Token);
        yield return Time("timing.consensus", c.Timing.Consensus);
        yield return Time("timing.link_down", c.Timing.LinkDown);
        yield return Time("derived.join_pace", c.Timing.Join);
        yield return Time("derived.token_retransmit", c.Timing.TokenRetransmit);
        yield return Time("derived.held_token_pace", c.Timing.TokenRetransmit);
        yield return Time("derived.heartbeat_neighbours", c.Timing.Heartbeat);
        yield return Time("derived.heartbeat_others", TimeSpan.FromSeconds(2));
        yield return Time("derived.detection_worst_case", c.Timing.DetectionWorstCase);
        yield return Word("link_policy", c.LinkPolicy == Links.LinkPolicy.RoundRobin ? "round-robin" : c.LinkPolicy.ToString().ToLowerInvariant());
        yield return Word("link_priorities", c.LinkPriorities.Count == 0 ? "equal" : string.Join(",", c.LinkPriorities));
        yield return Size("datagram_max", c.DatagramBytesMax);
        yield return Size("ring.message_max", c.Ring.MessageBytesMax);
        yield return Size("ring.queue", c.Ring.QueueBytesMax);
        yield return Size("ring.window", c.Ring.WindowBytes);
        yield return Size("ring.visit", c.Ring.VisitBytes);
        yield return Size("ring.post_token", c.Ring.PostTokenBytes);
        yield return Count("ring.window_frames", c.Ring.WindowFrames);
        foreach (var value in QuorumValues(c)) yield return value;
        yield return Time("fencing.delay", c.Fencing.Delay);
        yield return Flag("fencing.for_locks", c.Fencing.ForLocks);
        yield return Word("api.socket", c.Api.Socket ?? "/run/membership/api.sock");
        yield return Word("api.tcp", c.Api.Tcp ?? "none");
        yield return Word("api.tls.ca", c.Api.Tls.Authorities);
        yield return Word("api.tls.certificate", c.Api.Tls.Certificate);
        yield return Word("api.tls.key", c.Api.Tls.Key);
        foreach (var role in RoleText.Grantable)
        {
            string[] grantees = [.. c.Api.Roles.Where(grant => grant.Role == role).Select(grant => Printable.Text(grant.Text))];
            yield return Word($"api.roles.{RoleText.Of(role)}", grantees.Length == 0 ? "none" : string.Join(", ", grantees));
        }
        yield return Word("api.page", c.Api.Page?.ToString() ?? "none");
        yield return Word("api.page_shows", c.Api.PageShows.ToString().ToLowerInvariant());
        yield return Word("api.page_hosts", c.Api.PageHosts.Count == 0 ? "none" : string.Join(",", c.Api.PageHosts));
        yield return Word("telemetry.otlp", c.Telemetry.Otlp?.ToString() ?? "none");
        yield return Word("telemetry.protocol", c.Telemetry.Protocol.ToString().ToLowerInvariant());
        yield return Time("telemetry.interval", c.Telemetry.Interval);
        yield return Flag("telemetry.traces", c.Telemetry.Traces);
        yield return Word("telemetry.groups", c.Telemetry.Groups.Count == 0 ? "none" : string.Join(",", c.Telemetry.Groups));
        yield return Word("resources_digest", c.ResourcesDigest.ToString("x16", CultureInfo.InvariantCulture));
        yield return Count("resources", c.Resources.Count);
    }

    private static IEnumerable<Value> QuorumValues(ClusterConfiguration c)
    {
        var q = c.Quorum;
        yield return Word("quorum.mode", Describe.Word(q.Mode));
        yield return Flag("quorum.wait_for_all", q.WaitForAll);
        yield return Time("quorum.start_wait", q.StartWait);
        yield return Time("quorum.last_man_standing_window", q.LastManStandingWindow);
        yield return Word("quorum.tie_breaker", TieBreaker(c, q.TieBreaker, q.TieBreakerNodes));
        yield return Flag("quorum.allow_downscale", q.AllowDownscale);
        var verdict = QuorumRule.Full(c.QuorumOptions(c.Nodes[0].Id));
        yield return Count("quorum.expected_votes", (long)verdict.Expected);
        yield return Count("quorum.votes_needed", (long)verdict.Needed);
        yield return Flag("quorum.expected_votes_tracking", q.TrackExpectedVotes);
        if (q.Witness is not { } w)
        {
            yield return Word("quorum.witness", "none");
            yield break;
        }
        yield return Word("quorum.witness.address", w.Address);
        yield return Word("quorum.witness.algorithm", w.Algorithm == WitnessAlgorithm.LastManStanding ? "lms" : "ffsplit");
        yield return Count("quorum.witness.votes", (long)w.Votes);
        yield return Word("quorum.witness.ca_file", w.HasClient ? w.Tls.Authorities : "none");
        yield return Word("quorum.witness.certificate_file", w.HasClient ? w.Tls.Certificate : "none");
        yield return Word("quorum.witness.key_file", w.HasClient ? w.Tls.Key : "none");
        yield return Time("quorum.witness.timeout", w.Timeout);
        yield return Word("quorum.witness.heuristics", w.Heuristics.Commands.Count == 0 ? "none" : string.Join("; ", w.Heuristics.Commands.Select(words => string.Join(' ', words))));
        yield return Time("quorum.witness.heuristics_timeout", w.Heuristics.Timeout);
        yield return Word("quorum.witness.tie_breaker", TieBreaker(c, w.TieBreaker, w.TieBreakerNodes));
    }

    private static string TieBreaker(ClusterConfiguration c, TieBreakerKind kind, IReadOnlyList<Links.NodeId> nodes) =>
        kind == TieBreakerKind.List ? string.Join(",", nodes.Select(c.NameOf)) : Describe.Word(kind);

    /// <summary>Formats the configuration as one <c>name = value</c> line per setting, followed by the nodes and the resources.</summary>
    public static string Text(ClusterConfiguration configuration)
    {
        var text = new StringBuilder();
        foreach (var (name, value, _) in Values(configuration)) text.Append(CultureInfo.InvariantCulture, $"{name} = {value}\n");
        foreach (var node in configuration.Nodes)
            text.Append(CultureInfo.InvariantCulture, $"node {node.Id} = {node.Name} votes {node.Votes} links {string.Join(' ', node.Links)}{Power(node)}\n");
        foreach (var resource in configuration.Resources) text.Append(CultureInfo.InvariantCulture, $"resource {resource.Name} = {EffectiveResource.Text(configuration, resource)}\n");
        return text.ToString();
    }

    private static string Power(NodeConfiguration node) =>
        (node.Fence.Count == 0 ? "" : $" fence {EffectiveFence.Text(node)}") + (node.Watchdog is null ? "" : $" watchdog {EffectiveFence.WatchdogText(node)}");

    /// <summary>Formats the result of a configuration check as a JSON object. Durations are in milliseconds and sizes in bytes, as the key suffixes indicate.</summary>
    /// <param name="self">The name of the local node, or null if this host is not one of the nodes.</param>
    /// <param name="effective">True to include the effective values if the configuration is valid.</param>
    public static string Json(string file, ConfigurationResult result, string? self, bool effective)
    {
        var json = new JsonObject
        {
            ["file"] = file,
            ["ok"] = result.Mistakes.Count == 0,
            ["self"] = self,
            ["mistakes"] = Json(result.Mistakes),
            ["warnings"] = Json(result.Warnings),
        };
        if (effective && result.Configuration is { } configuration)
        {
            json["effective"] = new JsonObject(Values(configuration).Select(value => value.Json))
            {
                ["nodes"] = new JsonArray([.. configuration.Nodes.Select(Json)]),
                ["resources"] = new JsonArray([.. configuration.Resources.Select(resource => EffectiveResource.Json(configuration, resource))]),
            };
        }

        return json.ToJsonString(Relaxed);
    }

    private static JsonArray Json(IReadOnlyList<Mistake> mistakes) => new([.. mistakes.Select(mistake => new JsonObject
    {
        ["file"] = mistake.File,
        ["line"] = mistake.Line,
        ["column"] = mistake.Column,
        ["path"] = mistake.Path,
        ["text"] = mistake.Text,
    })]);

    private static JsonObject Json(NodeConfiguration node) => new()
    {
        ["name"] = node.Name,
        ["id"] = node.Id.Value,
        ["votes"] = node.Votes,
        ["links"] = new JsonArray([.. node.Links.Select(link => JsonValue.Create(link.ToString()))]),
        ["fence"] = EffectiveFence.Json(node),
        ["watchdog"] = EffectiveFence.WatchdogJson(node),
    };

    private static Value Word(string name, string value) => new(name, value, new(name, value));

    private static Value Flag(string name, bool value) => new(name, value ? "true" : "false", new(name, value));

    private static Value Count(string name, long value) => new(name, value.ToString(CultureInfo.InvariantCulture), new(name, value));

    private static Value Time(string name, TimeSpan value) => new(name, Units.Text(value), new($"{name}_ms", value.TotalMilliseconds));

    private static Value Size(string name, long value) => new(name, Units.Text(value), new($"{name}_bytes", value));

    /// <summary>One effective setting.</summary>
    /// <param name="Name">The full configuration key, including its sections.</param>
    /// <param name="Text">The value in configuration file syntax.</param>
    /// <param name="Json">The setting as a JSON key and value.</param>
    public readonly record struct Value(string Name, string Text, KeyValuePair<string, JsonNode?> Json);
}
