using System.Globalization;
using System.Net;
using Membership.Import.Routers;
using Membership.Settings;

namespace Membership.Import.Corosync;

/// <content>Translates corosync's quorum device (qdevice) to the witness configuration.</content>
internal sealed partial class CorosyncImport
{
    private const int WitnessPort = 5403;
    private const int HostLengthMax = 253;
    private static readonly string[] SandboxedDirectories = ["/tmp/", "/var/tmp/", "/home/", "/root/"];

    // Returns the witness section as one line of YAML, or null if there is no quorum device that can be translated.
    private string? ReadWitness(List<ImportedNode> nodes, ulong totalVotes)
    {
        if (ConsumeEntry("quorum.device", "model") is not { } model)
            return null;
        if (model.Value != "net")
        {
            ReportInformation(model.Line, "quorum.device.model: only the net model has an equivalent (the witness)");
            return null;
        }
        if (totalVotes < 2)
        {
            ReportInformation(
                model.Line,
                $"quorum.device: not imported, because the nodes have {totalVotes} votes in total, "
                + $"so there is no tie for a witness to break");
            return null;
        }
        var (host, port) = (ConsumeEntry("quorum.device.net", "host"), ConsumeEntry("quorum.device.net", "port"));
        if (host is null || host.Value.Length > HostLengthMax || !IsHostNameOrAddress(host.Value))
        {
            ReportError(
                host?.Line ?? model.Line,
                $"quorum.device.net.host is {(host is null ? "missing" : QuoteValue(host))}, but must be the host name or address of "
                + $"the witness");
            return null;
        }
        var number = ParseNumber(port, "quorum.device.net.port", 1, ushort.MaxValue, WitnessPort);
        var algorithm = ReadQdeviceAlgorithm();
        var items = new List<string>
        {
            $"address: \"{(host.Value.Contains(':', StringComparison.Ordinal) ? $"[{host.Value}]" : host.Value)}:{number}\"",
            $"algorithm: {algorithm}",
        };
        if (ReadWitnessVotes(algorithm, totalVotes) is { } votes)
            items.Add($"votes: {votes}");
        items.Add("ca_file: \"ca.pem\"");
        items.Add("certificate_file: \"node.pem\"");
        items.Add("key_file: \"node.key\"");
        AddMilliseconds(items, "timeout", ConsumeEntry("quorum.device", "timeout"), "quorum.device.timeout", 500, 300_000);
        AddHeuristics(items);
        if (ConsumeEntry("quorum.device.net", "tie_breaker") is { } tieBreaker)
            items.Add($"tie_breaker: {TranslateTieBreaker(nodes, tieBreaker, "quorum.device.net.tie_breaker")}");
        ReportActionNeeded(
            host.Line,
            "quorum.device.net.host: run the witness (membershipd --witness) on that host. It requires certificates: "
            + "put ca.pem, node.pem and node.key next to the configuration file");
        return $"{{ {string.Join(", ", items)} }}";
    }

    private string ReadQdeviceAlgorithm()
    {
        if (ConsumeEntry("quorum.device.net", "algorithm") is not { } entry)
            return "ffsplit"; // The default in corosync-qdevice(8).
        if (entry.Value is "ffsplit" or "lms")
            return entry.Value;
        if (entry.Value is "2nodelms")
        {
            ReportInformation(entry.Line, "quorum.device.net.algorithm: 2nodelms becomes lms, which is equivalent with two nodes");
            return "lms";
        }
        ReportError(entry.Line, $"quorum.device.net.algorithm is {QuoteValue(entry)}, but must be ffsplit or lms");
        return "ffsplit";
    }

    private long? ReadWitnessVotes(string algorithm, ulong totalVotes)
    {
        if (ConsumeEntry("quorum.device", "votes") is not { } entry)
            return null;
        var votes = ParseNumber(entry, "quorum.device.votes", 1, VotesMax, 1);
        if (algorithm == "lms" && (ulong)votes < totalVotes)
            return votes;
        if (algorithm == "lms" || votes != 1)
            ReportInformation(entry.Line, algorithm == "lms"
                ? $"quorum.device.votes: {votes} is not less than the total votes of the nodes; the default (that total minus 1) applies"
                : "quorum.device.votes: with ffsplit the witness always has 1 vote, just enough to break an even split");
        return null;
    }

    private void AddHeuristics(List<string> items)
    {
        const string Section = "quorum.device.heuristics";
        var mode = ConsumeEntry(Section, "mode");
        var timeout = ConsumeEntry(Section, "timeout");
        var entries = _root.DescendantsAndSelf()
            .Where(static section => section.Path == Section)
            .SelectMany(static section => section.Entries)
            .Where(static entry => entry.Key.StartsWith("exec_", StringComparison.Ordinal)).ToList();
        var commands = new List<string>();
        foreach (var entry in entries)
        {
            entry.IsUsed = true;
            var words = UcarpFile.SplitShellWords(entry.Value);
            if (mode?.Value is not ("on" or "sync"))
                ReportInformation(entry.Line, $"{Section}.{entry.Key}: not imported, because the heuristics mode is off");
            else if (!entry.Value.StartsWith('/'))
                ReportActionNeeded(
                    entry.Line, $"{Section}.{entry.Key}: not imported, because the program is not given by an absolute path");
            else if (words.Exists(static word => word.Length == 0 || word.Contains(' ', StringComparison.Ordinal))
                || entry.Value.Contains('\\', StringComparison.Ordinal))
                ReportActionNeeded(
                    entry.Line,
                    $"{Section}.{entry.Key}: not imported, because an argument is empty or contains a space or a backslash. "
                    + $"Put the command in a script");
            else if (commands.Count == ConfigurationLimits.HealthCommandsMax)
                ReportActionNeeded(
                    entry.Line,
                    $"{Section}.{entry.Key}: not imported, because at most {ConfigurationLimits.HealthCommandsMax} heuristics are "
                    + $"supported");
            else
            {
                commands.Add(ImportedConfiguration.Quote(string.Join(' ', words)));
                if (words.Exists(static word => SandboxedDirectories.Any(folder => word.StartsWith(folder, StringComparison.Ordinal))))
                    ReportActionNeeded(
                        entry.Line,
                        $"{Section}.{entry.Key}: membershipd cannot access home directories or other processes' files in /tmp (its unit "
                        + $"sets ProtectHome= and PrivateTmp=)");
            }
        }
        if (mode?.Value == "sync" && commands.Count > 0)
            ReportInformation(mode.Line, $"{Section}.mode: sync is treated as on, so the commands run continuously");
        if (commands.Count == 0)
            return;
        items.Add($"heuristics: [{string.Join(", ", commands)}]");
        AddMilliseconds(items, "heuristics_timeout", timeout, Section + ".timeout", 100, 120_000);
    }

    private void AddMilliseconds(List<string> items, string key, CorosyncEntry? entry, string path, int minimum, int maximum)
    {
        if (entry is null)
            return;
        var requested = ParseNumber(entry, path, 1, int.MaxValue, minimum);
        var applied = Math.Clamp(requested, minimum, maximum);
        if (applied != requested)
            ReportDifference(
                entry.Line,
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{path}: {applied}ms instead of {requested}ms, because the allowed range is {minimum}ms to {maximum}ms"));
        items.Add(string.Create(CultureInfo.InvariantCulture, $"{key}: {applied}ms"));
    }

    // Text that the system would parse as an address despite its nonstandard form, such as 010.0.0.1, is not accepted as a host name.
    private static bool IsHostNameOrAddress(string text) => ImportedAddressParser.Parse(text) is not null
        || (!IPAddress.TryParse(text, out _) && text.Length > 0 && char.IsAsciiLetterOrDigit(text[0])
            && text.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-'));
}
