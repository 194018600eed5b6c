using Membership.Links;
using Membership.Settings;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The top-level keys of the configuration file. All other keys are reached through them.</summary>
public static class ConfigurationKeys
{
    internal static readonly KeySection Root = new("root",
    [
        new("cluster", NameLike(NamePattern))
        {
            Meaning = "The cluster name. It is an input to every encryption key, so clusters with different names cannot communicate.",
            IsRequired = true,
            RangeText = "1 to 63 letters, digits, `.`, `-` or `_`, starting with a letter or digit",
            Scope = KeyScope.FullRestart,
            Effective = static c => c.ClusterName,
        },
        ConfigurationKey.Derived("config_file", static c => c.FilePath),
        ConfigurationKey.Derived("config_digest", static c => $"{c.Digest:x16}"),
        new("key_file", AnyText)
        {
            Meaning = "The file with the [cluster keys](#cluster-keys).",
            IsRequired = true,
            RangeText = "a path",
            Scope = KeyScope.Restart,
            ScopeText = "restart for a new path; reload for new content",
            Effective = static c => c.KeyFile,
            IsManual = true,
        },
        new("nodes", ListOf(Map(NodeKeys.Node), min: 1, max: NodeTable.NodesMax))
        {
            Meaning = "The nodes of the cluster.",
            IsRequired = true,
            Scope = KeyScope.Reload,
        },
        new("timing", OneOf(Choice("fast", "lan", "wan"), Map(RingKeys.Timing)))
        {
            Meaning = "The failure detection timeouts: a profile, or a map of timeouts.",
            Default = "lan",
            Scope = KeyScope.Reload,
        },
        ConfigurationKey.Derived("derived.join_pace", static c => c.Timing.JoinInterval),
        ConfigurationKey.Derived("derived.token_retransmit", static c => c.Timing.TokenRetransmitInterval),
        ConfigurationKey.Derived("derived.held_token_pace", static c => c.Timing.TokenRetransmitInterval),
        ConfigurationKey.Derived("derived.heartbeat_neighbours", static c => c.Timing.HeartbeatInterval),
        ConfigurationKey.Derived("derived.heartbeat_others", static c => FromSeconds(2)),
        ConfigurationKey.Derived("derived.detection_worst_case", static c => c.Timing.MaxFailureDetectionTime),
        new("link_policy", Choice("passive", "active", "round-robin"))
        {
            Meaning = "How traffic uses the links. `passive` uses one link at a time, `active` sends a copy on every link, and "
                + "`round-robin` uses the links in turn.",
            Default = "passive",
            Scope = KeyScope.FullRestart,
            Effective = static c => c.LinkPolicy,
            Copy = static (from, into) => into with { LinkPolicy = from.LinkPolicy },
        },
        new("link_priorities", ListOf(Number(0, 255)))
        {
            Meaning = "With `passive`, the working link with the highest priority carries the traffic.",
            DefaultText = "all equal",
            RangeText = "one number from 0 to 255 per link, starting with link A",
            Scope = KeyScope.FullRestart,
            Effective = static c => Join(c.LinkPriorities, ",", "equal"),
            Copy = static (from, into) => into with { LinkPriorities = from.LinkPriorities },
        },
        new("link_rates", ListOf(TextLike("^(any|[0-9]+baud)$")))
        {
            Meaning = "Declares a [serial line](../recipes/serial-link.md). While it is the only working link, the node limits its "
                + "clients' messages. Its low MTU is not reported as a problem.",
            DefaultText = "`any` for all",
            RangeText = "per link, `any` or a rate from `115200baud`",
            Scope = KeyScope.Restart,
            Effective = static c => LinkRateReader.Format(c.LinkRates),
        },
        new("dscp", Number(0, 63))
        {
            Meaning = "The differentiated services code point of this node's cluster traffic, such as 46 (EF) or 48 (CS6).",
            Default = ClusterConfiguration.DscpDefault,
            DefaultText = "4 (the type of service \"low delay\")",
            Scope = KeyScope.Restart,
            Effective = static c => c.Dscp,
        },
        new("datagram_max", Size(1232, 65000))
        {
            Meaning = "The largest UDP payload that path MTU probing tries. Too low: more and smaller packets. Too high: probing tries "
                + "sizes that never pass.",
            Default = 8952,
            Scope = KeyScope.FullRestart,
            Effective = static c => c.DatagramBytesMax,
            Copy = static (from, into) => into with { DatagramBytesMax = from.DatagramBytesMax },
        },
        new("ring", Map(RingKeys.Ring))
        {
            Meaning = "Message limits and flow control.",
            Scope = KeyScope.FullRestart,
            Copy = static (from, into) => into with { Ring = from.Ring },
        },
        new("quorum", Map(QuorumKeys.Quorum))
        {
            Meaning = "The rules that decide which partition may run resources.",
            Scope = KeyScope.Reload,
        },
        new("fencing", Map(NodeKeys.Fencing))
        {
            Meaning = "The fencing settings of the whole cluster.",
            Scope = KeyScope.Reload,
            IsLocal = true,
            Copy = static (from, into) => into.WithFencingFrom(from),   // includes the local keys of each node
        },
        new("api", Map(ApiKeys.Api))
        {
            Meaning = "Client access, roles and the web page.",
            Scope = KeyScope.Restart,
        },
        new("telemetry", Map(ApiKeys.Telemetry))
        {
            Meaning = "The export of metrics and traces.",
            Scope = KeyScope.Restart,
        },
        new("alerts", ListOf(Map(AlertKeys.Receiver), max: AlertReceiver.CountMax))
        {
            Meaning = "The receivers of [alerts](../recipes/alerts.md). Each has one of `mail`, `url` and `command`.",
            Scope = KeyScope.Reload,
            Effective = static c => c.Alerts.Count > 0 ? c.Alerts : null,
            IsLocal = true,
            Copy = static (from, into) => into with { Alerts = from.Alerts },
        },
        ConfigurationKey.Derived("resources_digest", static c => $"{c.ResourcesDigest:x16}"),
        new("resources", ListOf(Map(ResourceKeys.Common), max: ConfigurationLimits.ResourcesMax))
        {
            Meaning = "The services, file systems and virtual IPs that the cluster runs.",
            Scope = KeyScope.Reload,
            Effective = static c => c.Resources.Count,
        },
    ])
    {
        Example = """
            { "cluster": "web", "key_file": "web.key", "nodes": [{ "name": "n1", "id": 1, "links": ["10.0.0.1:5405"] }, { "name": "n2",
            "id": 2, "links": ["10.0.0.2:5405"] }] }
            """,
    };

    private static readonly ILookup<KeySource?, KeyCopy> Copies =
        ListCopies(Root, "").ToLookup(static each => FindSource(each.Path), static each => each.Copy);

    /// <summary>Returns how a change of a key takes effect, or null if the path names no key.</summary>
    /// <param name="path">A key path as in <c>--effective</c>. Parts that the table does not know are ignored.</param>
    public static KeyScope? FindScope(string path) => FindKeys(path).LastOrDefault(static key => key.Scope is not null)?.Scope;

    /// <summary>Returns where a running daemon gets the value of a key, or null if the path names no key.</summary>
    public static KeySource? FindSource(string path) => FindScope(path) switch
    {
        null => null,
        KeyScope.Reload => FindKeys(path).Any(static key => key.IsLocal) ? KeySource.Local : KeySource.Agreed,
        _ => KeySource.Startup,
    };

    /// <summary>Returns true if a node that restarted or was absent during a change of the key could never join again.</summary>
    public static bool IsManual(string path) => FindKeys(path).Any(static key => key.IsManual || key.Scope == KeyScope.FullRestart);

    /// <summary>Returns a configuration with the values that have the given source taken from another.</summary>
    internal static ClusterConfiguration Copy(KeySource source, ClusterConfiguration from, ClusterConfiguration into) =>
        Copies[source].Aggregate(into, (result, copy) => copy(from, result));

    /// <summary>Returns every map with fixed keys once, including those of the resource types.</summary>
    internal static IEnumerable<KeySection> ListSections() => ResourceKeys.Types.Prepend(Root).SelectMany(WithNestedSections).Distinct();

    /// <summary>Returns the keys along a path, the outermost first.</summary>
    private static IEnumerable<ConfigurationKey> FindKeys(string path)
    {
        var section = Root;
        foreach (var name in path.Split('.'))
        {
            if (section?.Find(name) is not { } key) yield break;
            yield return key;
            section = key.Shape.FindSection();
        }
    }

    private static IEnumerable<(string Path, KeyCopy Copy)> ListCopies(KeySection section, string prefix) => section.Keys.SelectMany(key =>
        key.Copy is { } copy ? [(prefix + key.Name, copy)]
        : key.Shape is ValueShape.Map && key.Shape.FindSection() is { } inner ? ListCopies(inner, $"{prefix}{key.Name}.")
        : []);

    private static IEnumerable<KeySection> WithNestedSections(KeySection section) =>
        section.Keys.Select(static key => key.Shape.FindSection()).OfType<KeySection>().SelectMany(WithNestedSections).Prepend(section);
}
