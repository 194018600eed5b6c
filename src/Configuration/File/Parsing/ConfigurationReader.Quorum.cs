using System.Diagnostics;
using System.Globalization;
using System.Net;
using Membership.Grpc.Tls;
using Membership.Links;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Configuration;

/// <content>Parses the <c>quorum</c> section, including the witness.</content>
public sealed partial class ConfigurationReader
{
    private QuorumConfiguration ReadQuorum(YamlMapBinder file, List<NodeConfiguration> nodes)
    {
        const string Remedy = "Use a value such as quorum: { mode: majority }, or delete the line.";
        var map = file.ReadSection("quorum", Remedy);
        if (map is null)
        {
            if (nodes.Count > 0 && file.Find("quorum") is null) WarnOfDefaultQuorum(file, nodes);
            return QuorumConfiguration.Default;
        }

        var errorsBefore = _errors.Errors.Count;
        var mode = map.ReadEnum<QuorumMode>("mode");
        var (tieBreaker, tieBreakerNodes) = ReadTieBreaker(map, nodes);
        var startWait = map.ReadDuration("start_wait");
        var waitsForAll = map.ReadBool("wait_for_all", mode == QuorumMode.TwoNode && startWait == TimeSpan.Zero);
        if (waitsForAll && startWait > TimeSpan.Zero)
            map.AddError("start_wait", "conflicts with wait_for_all: true, which waits indefinitely. Delete one of them.");
        var quorum = new QuorumConfiguration(
            mode,
            waitsForAll,
            startWait,
            map.ReadDuration("last_man_standing_window"),
            tieBreaker,
            tieBreakerNodes,
            map.ReadFlag("allow_downscale"),
            map.Find("expected_votes") is null ? null : (ulong)map.ReadNumber("expected_votes", 1),
            map.ReadFlag("expected_votes_tracking"),
            ReadWitness(map, nodes));
        if (_errors.Errors.Count > errorsBefore || nodes.All(node => node.Votes == 0)) return QuorumConfiguration.Default;
        CheckQuorum(map, quorum.CreateOptions(nodes[0].Id, nodes));
        return quorum;
    }

    private void WarnOfDefaultQuorum(YamlMapBinder file, List<NodeConfiguration> nodes)
    {
        foreach (var (risk, key, warning) in QuorumValidator.FindWarnings(QuorumConfiguration.Default.CreateOptions(nodes[0].Id, nodes)))
            _errors.AddWarning(ToWarningKind(risk), file.LocationOf("nodes"), key, warning);
    }

    /// <summary>Reports inconsistent quorum settings, each at the source location of the key concerned.</summary>
    private void CheckQuorum(YamlMapBinder map, QuorumOptions options)
    {
        foreach (var (key, error) in QuorumValidator.FindErrors(options)) _errors.Add(FindSourceLocation(map, key), key, error);
        foreach (var (risk, key, warning) in QuorumValidator.FindWarnings(options))
            _errors.AddWarning(ToWarningKind(risk), FindSourceLocation(map, key), key, warning);
    }

    private static WarningKind ToWarningKind(QuorumRisk risk) => risk switch
    {
        QuorumRisk.NoEffect => WarningKind.NoEffect,
        QuorumRisk.NoSpareVote => WarningKind.NoSpareVote,
        QuorumRisk.TwoQuorums => WarningKind.TwoNode,
        _ => throw new UnreachableException($"unknown risk: {risk}"),
    };

    private static YamlNode FindSourceLocation(YamlMapBinder map, string key)
    {
        var words = key.Split('.');
        var location = map.LocationOf(words.Length > 1 ? words[1] : "");
        if (words.Length < 3 || location is not YamlMap child) return location;
        return child.Entries.FirstOrDefault(entry => entry.Key.Text == words[2])?.Value ?? child;
    }

    private (TieBreakerKind Kind, IReadOnlyList<NodeId> Nodes) ReadTieBreaker(YamlMapBinder map, List<NodeConfiguration> nodes)
    {
        if (map.Find("tie_breaker") is not YamlList list) return (map.ReadEnum<TieBreakerKind>("tie_breaker"), []);
        List<NodeId> chosen = [];
        foreach (var (name, at, path) in map.ReadStrings("tie_breaker", "", "the name of a node", "Use a name from the nodes section."))
        {
            if (nodes.Find(n => n.Name == name) is not { } node)
                _errors.Add(at, path, $"is {Printable.Quote(name)}, which is not a configured node. Use a name from the nodes section.");
            else if (chosen.Contains(node.Id)) _errors.Add(at, path, $"is {name}, which is already in the list. Delete the duplicate.");
            else chosen.Add(node.Id);
        }
        if (list.Items.Count == 0) map.AddError("tie_breaker", "is an empty list. Use node names such as [n1, n3], or lowest.");
        return (TieBreakerKind.List, chosen);
    }

    private WitnessConfiguration? ReadWitness(YamlMapBinder quorum, List<NodeConfiguration> nodes)
    {
        const string Remedy = "Example: witness: { address: \"witness.example:5403\", algorithm: ffsplit, ca_file: "
            + "ca.pem, certificate_file: node.pem, key_file: node.key }.";
        var map = quorum.ReadSection("witness", Remedy);
        if (map is null) return null;
        map.Require("address", "Set it to the address that the witness listens on, such as \"192.0.2.7:5403\".");
        map.Require("algorithm", "Use ffsplit for an even number of nodes, or lms to let a single surviving node keep quorum.");
        var (host, port) = ReadWitnessAddress(map);
        var algorithm = map.ReadWord("algorithm") == "lms" ? WitnessAlgorithm.LastManStanding : WitnessAlgorithm.FiftyFiftySplit;
        var sum = nodes.Aggregate(0UL, (all, node) => all + node.Votes);
        var votes = algorithm == WitnessAlgorithm.LastManStanding && sum > 1 ? sum - 1 : 1;
        var (tieBreaker, tieBreakerNodes) = ReadTieBreaker(map, nodes);
        var enrollment = WitnessEnrollment.Read(map);
        return new WitnessConfiguration(
            host,
            port,
            algorithm,
            (ulong)map.ReadNumber("votes", (long)votes),
            enrollment is not null ? null : new TlsFiles
            {
                Authorities = ReadWitnessFile(map, "ca_file", "the CA certificates that sign the witness and node certificates"),
                Certificate = ReadWitnessFile(map, "certificate_file", "this node's certificate"),
                Key = ReadWitnessFile(map, "key_file", "the private key of this node's certificate"),
            },
            map.ReadDuration("timeout"),
            new HeuristicsOptions(ReadCommandLines(map, "heuristics"), map.ReadDuration("heuristics_timeout")),
            tieBreaker,
            tieBreakerNodes)
        { Enrollment = enrollment };
    }

    private static (string Host, int Port) ReadWitnessAddress(YamlMapBinder map)
    {
        const string Form = "a host name or IP address with a port";
        const string Remedy = "Examples: \"witness.example:5403\", \"192.0.2.7:5403\" or \"[2001:db8::7]:5403\".";
        if (map.ReadString("address", Form, Remedy) is not { } text) return ("", 0);
        var colon = text.LastIndexOf(':');
        var host = colon > 0 ? text[..colon] : "";
        var isLiteral = NodeAddress.TryParseEndPoint(text, out var endPoint);
        // Text that the system would parse as an IP address despite its non-standard form (010.0.0.1) is not accepted as a host name.
        var isName = !IPAddress.TryParse(host, out _) && host.Length is > 0 and <= 253 && char.IsAsciiLetterOrDigit(host[0])
            && host.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-');
        if ((isLiteral || isName) && ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            && port != 0)
            return (isLiteral ? endPoint.Address.ToString() : host, port);
        map.AddError("address", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        return ("", 0);
    }

    private string ReadWitnessFile(YamlMapBinder map, string key, string what)
    {
        var remedy = $"Set it to the PEM file that contains {what}; the path is relative to the configuration file.";
        map.Require(key, remedy);
        return map.ReadFilePath(key, _directory, remedy) ?? "";
    }

    /// <summary>
    /// Parses a list of health check commands (witness heuristics or resource probes). Each command is one string that is split at spaces.
    /// </summary>
    private List<IReadOnlyList<string>> ReadCommandLines(YamlMapBinder map, string key)
    {
        const string Form = "a command with its arguments";
        var remedy = $"Use the program's absolute path; no shell is involved. Example: {key}: [\"/usr/bin/ping -c 1 192.0.2.1\"].";
        List<IReadOnlyList<string>> commands = [];
        foreach (var (text, at, path) in map.ReadStrings(key, remedy, Form, remedy))
        {
            var words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (words.Length == 0 || !Path.IsPathRooted(words[0]))
                _errors.Add(at, path, $"is {Printable.Quote(text)}, but must be {Form}. {remedy}");
            else commands.Add(words);
        }
        if (map.Find(key) is YamlList { Items.Count: > ConfigurationLimits.HealthCommandsMax and var count })
            map.AddError(
                key,
                $"has {count} commands, above the maximum of {ConfigurationLimits.HealthCommandsMax}. "
                + $"Combine several checks into one script.");
        return commands;
    }
}
