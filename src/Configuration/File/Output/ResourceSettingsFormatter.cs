using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Membership.Failover;
using Membership.Links;

namespace Membership.Configuration;

/// <summary>Formats the effective settings of a resource, with node names instead of ids.</summary>
/// <remarks>A caller that shows the result must first pass the resource through <see cref="SecretRedactor"/>.</remarks>
public static class ResourceSettingsFormatter
{
    /// <summary>
    /// Formats a resource as one line, using the configuration keys. Constraints and node lists appear only if set, and the type-specific
    /// settings come last.
    /// </summary>
    /// <remarks>The remark follows the value of <c>stop_timeout</c>.</remarks>
    public static string Format(ClusterConfiguration configuration, ResourceSpec resource, string stopTimeoutRemark = "")
    {
        var text = new StringBuilder(resource.Type);
        if (resource.With is { } with) Append(resource.IsIndependent ? "same_node_as" : "with", [with]);
        Append("with_copy", [.. resource.WithCopy.Where(name => name != resource.WithSecondary)]);
        if (resource.WithSecondary is { } followed) Append("with_secondary", [followed]);
        Append("after", resource.After);
        Append("apart_from", resource.ApartFrom);
        Append("prefer", GetNodeNames(configuration, resource.Prefer));
        Append("only", GetNodeNames(configuration, resource.Only));
        if (resource.OnlyAttributes is { } attributes) text.Append(CultureInfo.InvariantCulture, $" ({attributes})");
        if (resource is { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: true, Replication: { } replication })
        {
            Append("min_in_sync", [$"{replication.MinInSync}"]);
            Append("async", GetNodeNames(configuration, replication.Async));
        }

        Append("needs", [.. resource.Needs.Select(need => $"{need.Name}={need.Amount} (of {FormatCapacities(configuration, need)})")]);
        var restarts = $"{resource.Restarts}{(resource.PinsDefaultRestarts ? " (also for a failed check)" : "")}";
        text.Append(
            CultureInfo.InvariantCulture,
            $" failback {FormatFailback(resource)} restarts {restarts} stop_timeout {Units.Format(resource.StopTimeout)}");
        text.Append(stopTimeoutRemark);
        if (resource.Probes.Count > 0)
            text.Append(
                CultureInfo.InvariantCulture, $" probes [{string.Join("; ", resource.Probes.Select(probe => Printable.Escape(probe)))}]");
        text.Append(
            CultureInfo.InvariantCulture,
            $" exclusive {(resource.Exclusive ? "true" : "false")}{(resource.ServesBothPartitions ? " split serve-both" : "")}");
        if (resource.FencesOnStopFailure != resource.Exclusive)
            text.Append(CultureInfo.InvariantCulture, $" on_stop_failure {FormatStopFailurePolicy(resource)}");
        if (resource.FailsAlone) text.Append(" critical false");
        if (resource.MustNotFreeze) text.Append(" freeze false");
        if (resource.Grace is { } grace) Append("grace", [Units.Format(grace)]);
        text.Append(CultureInfo.InvariantCulture, $" {resource.Settings}");
        if (resource.Router is { } router) Append("router", [router]);
        if (resource.Parameters is { } parameters) Append("parameters", [parameters]);
        return text.ToString();

        void Append(string word, IReadOnlyList<string> values)
        {
            if (values.Count > 0) text.Append(CultureInfo.InvariantCulture, $" {word} {string.Join(',', values)}");
        }
    }

    /// <summary>Returns all settings of a resource as JSON. Unset values are null or empty.</summary>
    public static JsonObject ToJson(ClusterConfiguration configuration, ResourceSpec resource) => new()
    {
        ["name"] = resource.Name,
        ["type"] = resource.Type,
        ["settings"] = JsonNode.Parse(resource.Settings),
        ["router"] = resource.Router is { } router ? JsonNode.Parse(router) : null,
        ["with"] = resource.IsIndependent ? null : resource.With,
        ["same_node_as"] = resource.IsIndependent ? resource.With : null,
        ["copy_of"] = resource.CopyOf,
        ["min_in_sync"] = resource.Capabilities.KeepsInSyncSet ? resource.Replication?.MinInSync : null,
        ["async"] = ToJsonArray(GetNodeNames(configuration, resource.Replication?.Async ?? [])),
        ["with_copy"] = ToJsonArray(resource.WithCopy),
        ["with_secondary"] = resource.WithSecondary,
        ["parameters"] = resource.Parameters is { } parameters ? JsonNode.Parse(parameters) : null,
        ["needs"] = new JsonObject(resource.Needs.Select(static need => KeyValuePair.Create<string, JsonNode?>(need.Name, need.Amount))),
        ["after"] = ToJsonArray(resource.After),
        ["apart_from"] = ToJsonArray(resource.ApartFrom),
        ["prefer"] = ToJsonArray(GetNodeNames(configuration, resource.Prefer)),
        ["only"] = ToJsonArray(GetNodeNames(configuration, resource.Only)),
        ["failback"] = FormatFailback(resource),
        ["restarts"] = resource.Restarts,
        ["stop_timeout_ms"] = resource.StopTimeout.TotalMilliseconds,
        ["probes"] = ToJsonArray(resource.Probes),
        ["exclusive"] = resource.Exclusive,
        ["split"] = resource.ServesBothPartitions ? "serve-both" : null,
        ["on_stop_failure"] = FormatStopFailurePolicy(resource),
        ["freeze"] = !resource.MustNotFreeze,
        ["grace_ms"] = resource.Grace?.TotalMilliseconds,
        ["critical"] = !resource.FailsAlone,
    };

    private static string FormatCapacities(ClusterConfiguration configuration, CapacityNeed need) =>
        string.Join(' ', need.Capacities.OrderBy(static each => each.Key).Select(each => $"{configuration.NameOf(each.Key)}={each.Value}"));

    private static string FormatStopFailurePolicy(ResourceSpec resource) => resource.FencesOnStopFailure ? "fence" : "block";

    private static string FormatFailback(ResourceSpec resource) => resource.Failback switch
    {
        Membership.Failover.Failback.After => $"after {Units.Format(resource.FailbackAfter)}",
        var word => word.ToString().ToLowerInvariant(),
    };

    private static string[] GetNodeNames(ClusterConfiguration configuration, IReadOnlyList<NodeId> nodes) =>
        [.. nodes.Select(configuration.NameOf)];

    private static JsonArray ToJsonArray(IReadOnlyList<string> words) => new([.. words.Select(word => JsonValue.Create(word))]);
}
