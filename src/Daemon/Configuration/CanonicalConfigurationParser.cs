using System.Globalization;
using System.Text.Json;
using Membership.Quorum;

namespace Membership.Daemon.Configuration;

/// <summary>Parses the cluster-wide part of a configuration from the text that <see cref="ConfigurationDigest.ToCanonicalText"/> writes.</summary>
/// <remarks>The text comes from other nodes or from disk. It is converted to the equivalent YAML tree, so it passes the same validation as a configuration file.</remarks>
internal static class CanonicalConfigurationParser
{
    /// <summary>The maximum length of the text. A cluster of 64 nodes with the longest names and 8 links each needs less than half of this.</summary>
    public const int LengthMax = 128 * 1024;

    private const string Subject = "the cluster configuration";

    /// <summary>Builds a configuration from the cluster-wide text and the node-local settings of <paramref name="local"/>. The result may not contain the local node.</summary>
    /// <param name="local">The configuration from this node's file.</param>
    /// <param name="text">The canonical text of the cluster-wide settings.</param>
    /// <param name="error">The error message if the result is null.</param>
    public static ClusterConfiguration? Parse(ClusterConfiguration local, string text, out string error)
    {
        error = $"{Subject} has {text.Length} characters, above the limit of {LengthMax}";
        if (text.Length > LengthMax || ToYaml(text, out error) is not { } file) return null;
        var result = ConfigurationReader.Read(local.File, file);
        if (result.Configuration is not { } read)
        {
            error = $"{Subject} is invalid: {result.Errors[0].Path} {result.Errors[0].Text}";
            return null;
        }

        var configuration = (read with
        {
            KeyFile = local.KeyFile,
            Timing = read.Timing.MatchingProfile,
            Quorum = read.Quorum with { Witness = WithLocalWitnessSettings(read.Quorum.Witness, local) },
            Api = local.Api,
            Telemetry = local.Telemetry,
            Resources = local.Resources,
        }).WithFencingFrom(local);
        var own = ConfigurationDigest.ToCanonicalText(configuration);
        if (own == text) return configuration;
        // A line is missing, out of order or formatted differently, so the digests would differ.
        var (written, expected) = text.Split('\n').Zip(own.Split('\n')).FirstOrDefault(static pair => pair.First != pair.Second);
        error = $"{Subject} contains the line {Printable.Quote(written ?? "")}, which this version writes as {Printable.Quote(expected ?? "")}";
        return null;
    }

    private static WitnessConfiguration? WithLocalWitnessSettings(WitnessConfiguration? witness, ClusterConfiguration local) => local.Quorum.Witness is { } own
        ? witness is null ? null : witness with { Tls = own.Tls, Heuristics = own.Heuristics, HasClientCertificate = own.HasClientCertificate }
        : witness is null ? null : witness with { Tls = local.Api.Tls, HasClientCertificate = false };

    private static YamlMap? ToYaml(string text, out string error)
    {
        var lines = text.Split('\n');
        var names = lines.Select(static line => line.Split(' ')).Where(static words => words is ["node", _, _, ..]).ToLookup(static words => words[1], static words => words[2]);
        List<YamlEntry> file = [Entry("key_file", Text("none"))];
        List<YamlEntry> quorum = [];
        List<YamlNode> nodes = [];
        foreach (var line in lines)
        {
            switch (line.Split(' '))
            {
                case ["membership", "1"] or [""]:
                    break;
                case ["cluster", var name]:
                    file.Add(Entry("cluster", Text(name)));
                    break;
                case ["timing", var token, var consensus, var linkDown]:
                    file.Add(Entry("timing", Map(Entry("token", Time(token)), Entry("consensus", Time(consensus)), Entry("link_down", Time(linkDown)))));
                    break;
                case ["links", var policy, var priorities, var datagram]:
                    file.AddRange([Entry("link_policy", Keyword(policy)), Entry("link_priorities", List(priorities)), Entry("datagram_max", Size(datagram))]);
                    break;
                case ["ring", var message, var queue, var window, var visit, var postToken, var frames]:
                    file.Add(Entry("ring", Map(
                        Entry("message_max", Size(message)), Entry("queue", Size(queue)), Entry("window", Size(window)), Entry("visit", Size(visit)), Entry("post_token", Size(postToken)), Entry("window_frames", Text(frames)))));
                    break;
                case ["quorum", var mode, var waitForAll, var window, var tieBreaker, var preferred, var downscale, var expected, var tracks]:
                    quorum.AddRange([
                        Entry("mode", Keyword(mode)), Entry("wait_for_all", Keyword(waitForAll)), Entry("last_man_standing_window", Time(window)), Entry("tie_breaker", TieBreaker(tieBreaker, preferred)),
                        Entry("allow_downscale", Keyword(downscale)), Entry("expected_votes_tracking", Keyword(tracks))]);
                    if (expected != "sum") quorum.Add(Entry("expected_votes", Text(expected)));
                    break;
                case ["start_wait", var wait]:
                    quorum.Add(Entry("start_wait", Time(wait)));
                    break;
                case ["witness", var host, var port, var algorithm, var votes, var timeout, var tieBreaker, var preferred]:
                    quorum.Add(Entry("witness", Map(
                        Entry("address", Text(host.Contains(':', StringComparison.Ordinal) ? $"[{host}]:{port}" : $"{host}:{port}")), Entry("algorithm", Algorithm(algorithm)), Entry("votes", Text(votes)),
                        Entry("timeout", Time(timeout)), Entry("tie_breaker", TieBreaker(tieBreaker, preferred)),
                        Entry("ca_file", Text("none")), Entry("certificate_file", Text("none")), Entry("key_file", Text("none")))));
                    break;
                case ["node", var id, var name, var votes, .. var links]:
                    nodes.Add(Map(Entry("id", Text(id)), Entry("name", Text(name)), Entry("votes", Text(votes)), Entry("links", List(links))));
                    break;
                default:
                    error = $"{Subject} contains the line {Printable.Quote(line)}, which this version cannot parse";
                    return null;
            }
        }

        error = "";
        return Map([.. file, Entry("quorum", Map([.. quorum])), Entry("nodes", List(nodes))]);

        YamlNode TieBreaker(string kind, string preferred) =>
            kind == nameof(TieBreakerKind.List) ? List(preferred.Split(',').Select(id => names[id].FirstOrDefault(id))) : Keyword(kind);
    }

    private static YamlEntry Entry(string key, YamlNode value) => new(new YamlScalar(key, false, 0, 0), value);

    private static YamlMap Map(params YamlEntry[] entries) => new(entries, 0, 0);

    private static YamlList List(IReadOnlyList<YamlNode> items) => new(items, 0, 0);

    private static YamlList List(IEnumerable<string> items) => List([.. items.Select(Text)]);

    private static YamlList List(string items) => List(items.Length == 0 ? [] : items.Split(','));

    private static YamlScalar Text(string text) => new(text, true, 0, 0);

    /// <summary>Converts an enum member name or a boolean to its spelling in the configuration file.</summary>
    private static YamlScalar Keyword(string value) => Text(JsonNamingPolicy.KebabCaseLower.ConvertName(value));

    private static YamlScalar Algorithm(string value) => Text(value switch
    {
        nameof(WitnessAlgorithm.FiftyFiftySplit) => "ffsplit",
        nameof(WitnessAlgorithm.LastManStanding) => "lms",
        _ => value,
    });

    private static YamlScalar Size(string bytes) => Text($"{bytes}B");

    private static YamlScalar Time(string ticks) => Text(long.TryParse(ticks, NumberStyles.None, CultureInfo.InvariantCulture, out var time) ? Units.Format(new TimeSpan(time)) : ticks);
}
