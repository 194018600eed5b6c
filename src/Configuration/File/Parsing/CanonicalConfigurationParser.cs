using System.Globalization;
using System.Text.Json;
using Membership.Quorum;

namespace Membership.Configuration;

/// <summary>
/// Parses the cluster-wide part of a configuration from the text that <see cref="ConfigurationDigest.ToCanonicalText"/> writes.
/// </summary>
/// <remarks>
/// The text comes from other nodes or from disk. It is converted to the equivalent YAML tree, so it passes the same validation as a
/// configuration file.
/// </remarks>
public static class CanonicalConfigurationParser
{
    /// <summary>
    /// The maximum length of the text. A cluster of 64 nodes with the longest names and 8 links each needs less than half of this.
    /// </summary>
    public const int LengthMax = 128 * 1024;

    private const string ErrorSubject = "the cluster configuration";

    /// <summary>
    /// Builds a configuration from the cluster-wide text and the node-local settings of <paramref name="local"/>. The result may not
    /// contain the local node.
    /// </summary>
    /// <param name="local">The configuration from this node's file.</param>
    /// <param name="text">The canonical text of the cluster-wide settings.</param>
    /// <param name="error">The error message if the result is null.</param>
    public static ClusterConfiguration? Parse(ClusterConfiguration local, string text, out string error)
    {
        error = $"{ErrorSubject} has {text.Length} characters, above the limit of {LengthMax}";
        if (text.Length > LengthMax || ToYaml(text, out error) is not { } file) return null;
        var result = ConfigurationReader.Read(local.FilePath, file);
        if (result.Configuration is not { } read)
        {
            error = $"{ErrorSubject} is invalid: {result.Errors[0].Path} {result.Errors[0].Text}";
            return null;
        }

        var configuration = (local with
        {
            FileContent = [],
            ClusterName = read.ClusterName,
            Timing = read.Timing.MatchingProfile,
            LinkPolicy = read.LinkPolicy,
            LinkPriorities = read.LinkPriorities,
            DatagramBytesMax = read.DatagramBytesMax,
            Ring = read.Ring,
            Quorum = read.Quorum with { Witness = WithLocalWitnessSettings(read.Quorum.Witness, local) },
            Nodes = read.Nodes,
            NodeTable = read.NodeTable,
        }).WithFencingFrom(local);
        var own = ConfigurationDigest.ToCanonicalText(configuration);
        if (own == text) return configuration;
        // A line is missing, out of order or formatted differently, so the digests would differ.
        var (written, expected) = text.Split('\n').Zip(own.Split('\n')).FirstOrDefault(static pair => pair.First != pair.Second);
        error = $"{ErrorSubject} contains the line {Printable.Quote(written ?? "")}, "
            + $"which this version writes as {Printable.Quote(expected ?? "")}";
        return null;
    }

    private static WitnessConfiguration? WithLocalWitnessSettings(WitnessConfiguration? witness, ClusterConfiguration local) =>
        local.Quorum.Witness is { } own
            ? witness is null
                ? null
                : witness with
                {
                    Tls = own.Tls,
                    Enrollment = own.Enrollment,
                    Heuristics = own.Heuristics,
                    HasClientCertificate = own.HasClientCertificate,
                }
            : witness is null ? null : witness with { Tls = local.Api.Tls, HasClientCertificate = false };

    private static YamlMap? ToYaml(string text, out string error)
    {
        var lines = text.Split('\n');
        var names = lines.Select(static line => line.Split(' '))
            .Where(static words => words is ["node", _, _, ..])
            .ToLookup(static words => words[1], static words => words[2]);
        List<YamlEntry> file = [ToYamlEntry("key_file", ToStringScalar("none"))];
        List<YamlEntry> timing = [], quorum = [];
        List<YamlNode> nodes = [];
        foreach (var line in lines)
        {
            switch (line.Split(' '))
            {
                case ["membership", "1"] or [""]:
                    break;
                case ["cluster", var name]:
                    file.Add(ToYamlEntry("cluster", ToStringScalar(name)));
                    break;
                case ["timing", var token, var consensus, var linkDown]:
                    timing.AddRange(
                        ToYamlEntry("token", ToDurationScalar(token)), ToYamlEntry("consensus", ToDurationScalar(consensus)),
                        ToYamlEntry("link_down", ToDurationScalar(linkDown)));
                    break;
                case ["grace", var grace]:
                    timing.Add(ToYamlEntry("grace", ToDurationScalar(grace)));
                    break;
                case ["links", var policy, var priorities, var datagram]:
                    file.AddRange(
                        [
                            ToYamlEntry("link_policy", ToKeywordScalar(policy)), ToYamlEntry("link_priorities", ToYamlList(priorities)),
                            ToYamlEntry("datagram_max", ToSizeScalar(datagram)),
                        ]);
                    break;
                case ["ring", var message, var queue, var window, var visit, var postToken, var frames]:
                    file.Add(ToYamlEntry("ring", ToYamlMap(
                        ToYamlEntry("message_max", ToSizeScalar(message)), ToYamlEntry("queue", ToSizeScalar(queue)),
                        ToYamlEntry("window", ToSizeScalar(window)), ToYamlEntry("visit", ToSizeScalar(visit)),
                        ToYamlEntry("post_token", ToSizeScalar(postToken)), ToYamlEntry("window_frames", ToStringScalar(frames)))));
                    break;
                case ["quorum", var mode, var waitForAll, var window, var tieBreaker, var preferred, var downscale,
                    var expected, var tracks]:
                    quorum.AddRange([
                        ToYamlEntry("mode", ToKeywordScalar(mode)), ToYamlEntry("wait_for_all", ToKeywordScalar(waitForAll)),
                        ToYamlEntry("last_man_standing_window", ToDurationScalar(window)),
                        ToYamlEntry("tie_breaker", TieBreaker(tieBreaker, preferred)),
                        ToYamlEntry("allow_downscale", ToKeywordScalar(downscale)),
                        ToYamlEntry("expected_votes_tracking", ToKeywordScalar(tracks))]);
                    if (expected != "sum") quorum.Add(ToYamlEntry("expected_votes", ToStringScalar(expected)));
                    break;
                case ["start_wait", var wait]:
                    quorum.Add(ToYamlEntry("start_wait", ToDurationScalar(wait)));
                    break;
                case ["witness", var host, var port, var algorithm, var votes, var timeout, var tieBreaker, var preferred]:
                    quorum.Add(ToYamlEntry("witness", ToYamlMap(
                        ToYamlEntry(
                            "address",
                            ToStringScalar(host.Contains(':', StringComparison.Ordinal) ? $"[{host}]:{port}" : $"{host}:{port}")),
                        ToYamlEntry("algorithm", ToAlgorithmScalar(algorithm)), ToYamlEntry("votes", ToStringScalar(votes)),
                        ToYamlEntry("timeout", ToDurationScalar(timeout)), ToYamlEntry("tie_breaker", TieBreaker(tieBreaker, preferred)),
                        ToYamlEntry("ca_file", ToStringScalar("none")), ToYamlEntry("certificate_file", ToStringScalar("none")),
                        ToYamlEntry("key_file", ToStringScalar("none")))));
                    break;
                case ["node", var id, var name, var votes, .. var links]:
                    nodes.Add(ToYamlMap(
                        ToYamlEntry("id", ToStringScalar(id)), ToYamlEntry("name", ToStringScalar(name)),
                        ToYamlEntry("votes", ToStringScalar(votes)), ToYamlEntry("links", ToYamlList(links))));
                    break;
                default:
                    error = $"{ErrorSubject} contains the line {Printable.Quote(line)}, which this version cannot parse";
                    return null;
            }
        }

        error = "";
        file.Add(ToYamlEntry("timing", ToYamlMap([.. timing])));
        return ToYamlMap([.. file, ToYamlEntry("quorum", ToYamlMap([.. quorum])), ToYamlEntry("nodes", ToYamlList(nodes))]);

        YamlNode TieBreaker(string kind, string preferred) =>
            kind == nameof(TieBreakerKind.List)
                ? ToYamlList(preferred.Split(',').Select(id => names[id].FirstOrDefault(id)))
                : ToKeywordScalar(kind);
    }

    private static YamlEntry ToYamlEntry(string key, YamlNode value) => new(new YamlScalar(key, false, 0, 0), value);

    private static YamlMap ToYamlMap(params YamlEntry[] entries) => new(entries, 0, 0);

    private static YamlList ToYamlList(IReadOnlyList<YamlNode> items) => new(items, 0, 0);

    private static YamlList ToYamlList(IEnumerable<string> items) => ToYamlList([.. items.Select(ToStringScalar)]);

    private static YamlList ToYamlList(string items) => ToYamlList(items.Length == 0 ? [] : items.Split(','));

    private static YamlScalar ToStringScalar(string text) => new(text, true, 0, 0);

    /// <summary>Converts an enum member name or a boolean to its spelling in the configuration file.</summary>
    private static YamlScalar ToKeywordScalar(string value) => ToStringScalar(JsonNamingPolicy.KebabCaseLower.ConvertName(value));

    private static YamlScalar ToAlgorithmScalar(string value) => ToStringScalar(value switch
    {
        nameof(WitnessAlgorithm.FiftyFiftySplit) => "ffsplit",
        nameof(WitnessAlgorithm.LastManStanding) => "lms",
        _ => value,
    });

    private static YamlScalar ToSizeScalar(string bytes) => ToStringScalar($"{bytes}B");

    private static YamlScalar ToDurationScalar(string ticks) =>
        ToStringScalar(
            long.TryParse(ticks, NumberStyles.None, CultureInfo.InvariantCulture, out var time) ? Units.Format(new TimeSpan(time)) : ticks);
}
