using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Membership.Node;
using Membership.Quorum;

namespace Membership.Configuration;

/// <summary>Formats the effective configuration, including defaults and derived timers, for <c>mbr config show --effective</c>.</summary>
public static class EffectiveConfiguration
{
    private static readonly JsonSerializerOptions RelaxedJsonOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Lists all effective settings in a fixed order.</summary>
    public static IEnumerable<EffectiveSetting> ListSettings(ClusterConfiguration c)
    {
        yield return StringSetting("cluster", c.ClusterName);
        yield return StringSetting("config_file", c.FilePath);
        yield return StringSetting("config_digest", c.Digest.ToString("x16", CultureInfo.InvariantCulture));
        yield return StringSetting("key_file", c.KeyFile);
        yield return StringSetting("timing.profile", c.Timing.Profile);
        yield return DurationSetting("timing.token", c.Timing.TokenTimeout);
        yield return DurationSetting("timing.consensus", c.Timing.ConsensusTimeout);
        yield return DurationSetting("timing.link_down", c.Timing.LinkDownTimeout);
        yield return DurationSetting("timing.grace", c.Timing.Grace);
        yield return DurationSetting("derived.join_pace", c.Timing.JoinInterval);
        yield return DurationSetting("derived.token_retransmit", c.Timing.TokenRetransmitInterval);
        yield return DurationSetting("derived.held_token_pace", c.Timing.TokenRetransmitInterval);
        yield return DurationSetting("derived.heartbeat_neighbours", c.Timing.HeartbeatInterval);
        yield return DurationSetting("derived.heartbeat_others", TimeSpan.FromSeconds(2));
        yield return DurationSetting("derived.detection_worst_case", c.Timing.MaxFailureDetectionTime);
        yield return StringSetting(
            "link_policy", c.LinkPolicy == Links.LinkPolicy.RoundRobin ? "round-robin" : c.LinkPolicy.ToString().ToLowerInvariant());
        yield return StringSetting("link_priorities", c.LinkPriorities.Count == 0 ? "equal" : string.Join(",", c.LinkPriorities));
        yield return StringSetting("link_rates", LinkRateReader.Format(c.LinkRates));
        yield return NumberSetting("dscp", c.Dscp);
        yield return SizeSetting("datagram_max", c.DatagramBytesMax);
        yield return SizeSetting("ring.message_max", c.Ring.MessageBytesMax);
        yield return SizeSetting("ring.queue", c.Ring.QueueBytesMax);
        yield return SizeSetting("ring.window", c.Ring.WindowBytes);
        yield return SizeSetting("ring.visit", c.Ring.VisitBytes);
        yield return SizeSetting("ring.post_token", c.Ring.PostTokenBytes);
        yield return NumberSetting("ring.window_frames", c.Ring.WindowFrames);
        foreach (var value in ListQuorumSettings(c)) yield return value;
        yield return DurationSetting("fencing.delay", c.Fencing.Delay);
        yield return BoolSetting("fencing.for_locks", c.Fencing.FencesForBlockedLocks);
        yield return StringSetting("api.socket", c.Api.Socket ?? "/run/membership/api.sock");
        yield return StringSetting("api.tcp", c.Api.Tcp ?? "none");
        yield return StringSetting("api.tls.ca", c.Api.Tls.Authorities);
        yield return StringSetting("api.tls.certificate", c.Api.Tls.Certificate);
        yield return StringSetting("api.tls.key", c.Api.Tls.Key);
        yield return BoolSetting("api.allow_tls12", c.Api.AllowsTls12);
        foreach (var role in RoleText.Grantable)
        {
            string[] grantees = [.. c.Api.Roles.Where(grant => grant.Role == role).Select(grant => Printable.Escape(grant.Text))];
            yield return StringSetting($"api.roles.{RoleText.Format(role)}", grantees.Length == 0 ? "none" : string.Join(", ", grantees));
        }
        yield return StringSetting("api.page", c.Api.PageEndpoint?.ToString() ?? "none");
        yield return StringSetting("api.page_shows", c.Api.PageDetailLevel.ToString().ToLowerInvariant());
        yield return StringSetting("api.page_hosts", c.Api.PageHostNames.Count == 0 ? "none" : string.Join(",", c.Api.PageHostNames));
        yield return StringSetting("telemetry.otlp", c.Telemetry.Otlp?.ToString() ?? "none");
        yield return StringSetting("telemetry.protocol", c.Telemetry.Protocol.ToString().ToLowerInvariant());
        yield return DurationSetting("telemetry.interval", c.Telemetry.Interval);
        yield return BoolSetting("telemetry.traces", c.Telemetry.Traces);
        yield return StringSetting("telemetry.groups", c.Telemetry.Groups.Count == 0 ? "none" : string.Join(",", c.Telemetry.Groups));
        yield return StringSetting("resources_digest", c.ResourcesDigest.ToString("x16", CultureInfo.InvariantCulture));
        yield return NumberSetting("resources", c.Resources.Count);
    }

    private static IEnumerable<EffectiveSetting> ListQuorumSettings(ClusterConfiguration c)
    {
        var q = c.Quorum;
        yield return StringSetting("quorum.mode", NodeEventFormatter.FormatEnumName(q.Mode));
        yield return BoolSetting("quorum.wait_for_all", q.WaitForAll);
        yield return DurationSetting("quorum.start_wait", q.StartWait);
        yield return DurationSetting("quorum.last_man_standing_window", q.LastManStandingWindow);
        yield return StringSetting("quorum.tie_breaker", FormatTieBreaker(c, q.TieBreaker, q.TieBreakerNodes));
        yield return BoolSetting("quorum.allow_downscale", q.AllowDownscale);
        var fullQuorum = QuorumRule.DecideWithAllPresent(c.CreateQuorumOptions(c.Nodes[0].Id));
        yield return NumberSetting("quorum.expected_votes", (long)fullQuorum.Expected);
        yield return NumberSetting("quorum.votes_needed", (long)fullQuorum.Needed);
        yield return BoolSetting("quorum.expected_votes_tracking", q.TrackExpectedVotes);
        if (q.Witness is not { } w)
        {
            yield return StringSetting("quorum.witness", "none");
            yield break;
        }
        yield return StringSetting("quorum.witness.address", w.Address);
        yield return StringSetting("quorum.witness.algorithm", w.Algorithm == WitnessAlgorithm.LastManStanding ? "lms" : "ffsplit");
        yield return NumberSetting("quorum.witness.votes", (long)w.Votes);
        var files = w.HasClientCertificate ? w.Tls : null;
        yield return StringSetting("quorum.witness.ca_file", files?.Authorities ?? "none");
        yield return StringSetting("quorum.witness.certificate_file", files?.Certificate ?? "none");
        yield return StringSetting("quorum.witness.key_file", files?.Key ?? "none");
        if (w.Enrollment is { } enrollment)
        {
            yield return StringSetting("quorum.witness.fingerprint", enrollment.Fingerprint);
            yield return NumberSetting("quorum.witness.key_id", enrollment.KeyId);
        }
        yield return DurationSetting("quorum.witness.timeout", w.Timeout);
        yield return StringSetting(
            "quorum.witness.heuristics",
            w.Heuristics.Commands.Count == 0 ? "none" : string.Join("; ", w.Heuristics.Commands.Select(words => string.Join(' ', words))));
        yield return DurationSetting("quorum.witness.heuristics_timeout", w.Heuristics.Timeout);
        yield return StringSetting("quorum.witness.tie_breaker", FormatTieBreaker(c, w.TieBreaker, w.TieBreakerNodes));
    }

    private static string FormatTieBreaker(ClusterConfiguration c, TieBreakerKind kind, IReadOnlyList<Links.NodeId> nodes) =>
        kind == TieBreakerKind.List ? string.Join(",", nodes.Select(c.NameOf)) : NodeEventFormatter.FormatEnumName(kind);

    /// <summary>Formats the configuration as one <c>name = value</c> line per setting, followed by the nodes and the resources.</summary>
    public static string Format(ClusterConfiguration configuration)
    {
        var text = new StringBuilder();
        foreach (var (name, value, _) in ListSettings(configuration)) text.Append(CultureInfo.InvariantCulture, $"{name} = {value}\n");
        foreach (var node in configuration.Nodes)
            text.Append(
                CultureInfo.InvariantCulture,
                $"node {node.Id} = {node.Name} votes {node.Votes} links {string.Join(' ', node.Links)}{FormatFencing(node)}\n");
        foreach (var resource in configuration.Resources)
            text.Append(
                CultureInfo.InvariantCulture, $"resource {resource.Name} = {ResourceSettingsFormatter.Format(configuration, resource)}\n");
        return text.ToString();
    }

    private static string FormatFencing(NodeConfiguration node) =>
        (node.FencingLevels.Count == 0 ? "" : $" fence {FenceSettingsFormatter.Format(node)}")
        + (node.Watchdog is null ? "" : $" watchdog {FenceSettingsFormatter.FormatWatchdog(node)}");

    /// <summary>
    /// Formats the result of a configuration check as a JSON object. Durations are in milliseconds and sizes in bytes, as the key suffixes
    /// indicate.
    /// </summary>
    /// <param name="self">The name of the local node, or null if this host is not one of the nodes.</param>
    /// <param name="effective">True to include the effective values if the configuration is valid.</param>
    public static string FormatCheckResultJson(string file, ConfigurationResult result, string? self, bool effective)
    {
        var json = new JsonObject
        {
            ["file"] = file,
            ["ok"] = result.Errors.Count == 0,
            ["self"] = self,
            ["mistakes"] = ToJson(result.Errors),
            ["warnings"] = ToJson(result.Warnings),
        };
        if (effective && result.Configuration is { } configuration)
        {
            json["effective"] = new JsonObject(ListSettings(configuration).Select(value => value.Json))
            {
                ["nodes"] = new JsonArray([.. configuration.Nodes.Select(ToJson)]),
                ["resources"] = new JsonArray(
                    [.. configuration.Resources.Select(resource => ResourceSettingsFormatter.ToJson(configuration, resource))]),
            };
        }

        return json.ToJsonString(RelaxedJsonOptions);
    }

    private static JsonArray ToJson(IReadOnlyList<ConfigurationError> errors) => new([.. errors.Select(error => new JsonObject
    {
        ["file"] = error.File,
        ["line"] = error.Line,
        ["column"] = error.Column,
        ["path"] = error.Path,
        ["text"] = error.Text,
    })]);

    private static JsonObject ToJson(NodeConfiguration node) => new()
    {
        ["name"] = node.Name,
        ["id"] = node.Id.Value,
        ["votes"] = node.Votes,
        ["links"] = new JsonArray([.. node.Links.Select(link => JsonValue.Create(link.ToString()))]),
        ["fence"] = FenceSettingsFormatter.ToJson(node),
        ["watchdog"] = FenceSettingsFormatter.WatchdogToJson(node),
    };

    private static EffectiveSetting StringSetting(string name, string value) => new(name, value, new(name, value));

    private static EffectiveSetting BoolSetting(string name, bool value) => new(name, value ? "true" : "false", new(name, value));

    private static EffectiveSetting NumberSetting(string name, long value) =>
        new(name, value.ToString(CultureInfo.InvariantCulture), new(name, value));

    private static EffectiveSetting DurationSetting(string name, TimeSpan value) =>
        new(name, Units.Format(value), new($"{name}_ms", value.TotalMilliseconds));

    private static EffectiveSetting SizeSetting(string name, long value) => new(name, Units.Format(value), new($"{name}_bytes", value));

    /// <summary>One effective setting.</summary>
    /// <param name="Name">The full configuration key, including its sections.</param>
    /// <param name="Text">The value in configuration file syntax.</param>
    /// <param name="Json">The setting as a JSON key and value.</param>
    public readonly record struct EffectiveSetting(string Name, string Text, KeyValuePair<string, JsonNode?> Json);
}
