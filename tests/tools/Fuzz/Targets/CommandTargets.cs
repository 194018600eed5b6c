using System.CommandLine;
using System.Text;
using Membership.Cli;
using Membership.Cli.Configuration;
using Membership.Cli.Run;
using Membership.Cli.Text;
using Membership.Client;
using Membership.Daemon.Infrastructure;
using Membership.Fuzz.Engine;
using Membership.Import;
using Membership.Settings;
using Membership.Text;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Fuzzes configuration values with units. The first byte selects the parser: duration, size, address with port, or address.
/// </summary>
internal sealed class ValueWithUnitTarget : FuzzTarget
{
    public override string Name => "configuration/units";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["duration", "no duration", "size", "no size", "address and port", "no address and port", "address", "no address"];

    public override bool IsText => true;

    public override int MaxInputBytes => 128;

    // Each character takes two bytes in a string, and each address is an object.
    public override long GetAllocationLimit(int length) => (64L * length) + 4096;

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } =
    [
        .. new[]
        {
            "us", "ms", "s", "m", "h", "B", "KiB", "MiB", "GiB", ".", "0", "9223372036854775807", "79228162514264337593543950335", "[", "]",
            ":", "%eth0", "::", "fd00::1",
        }
            .Select(Encoding.ASCII.GetBytes),
    ];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        foreach (var (name, text) in new[]
        {
            ("duration", "0250ms"), ("duration-fraction", "01.5s"), ("no-duration", "0fast"), ("size", "164KiB"), ("no-size", "164kb"),
            ("end-point", "210.0.0.1:5405"), ("end-point-6", "2[fd00::1]:5405"),
            ("no-end-point", "2localhost:80"), ("address", "310.0.0.1"), ("address-6", "3fe80::1%eth0"), ("no-address", "310.1"),
        }) yield return YamlFuzzing.TextSeed(name, text);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return 1;
        var text = Encoding.UTF8.GetString(input[1..]);
        switch ((input[0] - '0') & 3)
        {
            case 0:
                if (!Units.TryParseDuration(text, out var duration)) return 1;
                return Units.TryParseDuration(Units.Format(duration), out var again) && again == duration
                    ? 0
                    : throw new PropertyViolationException("a duration does not round-trip");
            case 1:
                if (!Units.TryParseSize(text, out var size)) return 3;
                return Units.TryParseSize(Units.Format(size), out var same) && same == size
                    ? 2
                    : throw new PropertyViolationException("a size does not round-trip");
            case 2: return NodeAddress.TryParseEndPoint(text, out _) ? 4 : 5;
            default: return ImportedAddressParser.Parse(text) is null ? 7 : 6;
        }
    }
}

/// <summary>Fuzzes the values of mbr's options. The first byte selects the parser: duration, size or node list.</summary>
internal sealed class CliOptionValuesTarget : FuzzTarget
{
    public override string Name => "cli/values";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["duration", "no duration", "size", "no size, or out of range", "nodes", "no nodes"];

    public override bool IsText => true;

    public override int MaxInputBytes => 256;

    // An invalid value is reported by an exception that contains the value and a remedy.
    public override long GetAllocationLimit(int length) => (64L * length) + (64 * 1024);

    public override int MinExecutionsPerSecond => 5_000;

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } =
    [
        .. new[] { "us", "ms", "s", "m", "h", "kB", "KiB", "MiB", "MB", "n1=10.0.0.1:5405", ",", "+", "=", "[fd00::1]:1" }
            .Select(Encoding.ASCII.GetBytes),
    ];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        foreach (var (name, text) in new[]
        {
            ("duration", "0500ms"), ("duration-plain", "03"), ("no-duration", "0soon"), ("size", "116KiB"), ("too-large", "1999MiB"),
            ("no-size", "1big"), ("nodes", "2n1=10.0.0.1:5405,n2=10.0.0.2:5405"),
            ("two-links", "2n1=10.0.0.1+10.1.0.1,n2=10.0.0.2+10.1.0.2"), ("no-nodes", "2n1"), ("twice", "2n1=10.0.0.1,n1=10.0.0.2"),
        }) yield return YamlFuzzing.TextSeed(name, text);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return 1;
        var text = Encoding.UTF8.GetString(input[1..]);
        try
        {
            switch ((input[0] - '0') % 3)
            {
                case 0:
                    if (!DurationAndSizeText.TryParseDuration(text, out var duration)) return 1;
                    _ = DurationAndSizeText.FormatDuration(duration);
                    return duration >= TimeSpan.Zero ? 0 : throw new PropertyViolationException("a negative duration was accepted");
                case 1:
                    var size = OptionValues.ParseSize("--size", text, 0, 1 << 20);
                    return size is >= 0 and <= 1 << 20 ? 2 : throw new PropertyViolationException("a size outside its limits was accepted");
                default:
                    return ConfigInitCommand.ParseNodeList(text).Count > 0
                        ? 4
                        : throw new PropertyViolationException("an empty node list was accepted");
            }
        }
        catch (CliException)
        {
            return (input[0] - '0') % 3 == 1 ? 3 : 5;
        }
    }
}

/// <summary>Fuzzes the command line of membershipd. Each input line is one argument.</summary>
internal sealed class DaemonArgumentsTarget : FuzzTarget
{
    public override string Name => "daemon/arguments";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["taken", "usage"];

    public override bool IsText => true;

    public override int MaxInputBytes => 256;

    // Allows for the search for the most similar known option, and for the exception that reports a usage error.
    public override long GetAllocationLimit(int length) => (64L * length) + (32 * 1024);

    public override int MinExecutionsPerSecond => 5_000;

    public override int CampaignWeight => 4;

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } = [.. new[]
    {
        "--config", "--node", "--state-dir", "--socket", "--page", "--log-format", "--log-level", "--accept-new-identity",
        "--allow-fault-injection", "--witness", "--check-config", "--effective", "--json", "--version", "--help",
        "=", "\n", "text", "json", "systemd", "debug", "127.0.0.1:7800", "--",
    }.Select(Encoding.ASCII.GetBytes)];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return YamlFuzzing.TextSeed("usual", "--config\n/etc/m.yaml\n--node\nn1");
        yield return YamlFuzzing.TextSeed("attached", "--config=/etc/m.yaml\n--log-format=json\n--page=127.0.0.1:7800");
        yield return YamlFuzzing.TextSeed("check", "--check-config\nfile\n--effective\n--json");
        yield return YamlFuzzing.TextSeed("witness", "--witness\n--config\nw.yaml");
        yield return YamlFuzzing.TextSeed("twice", "--node\na\n--node\nb");
        yield return YamlFuzzing.TextSeed("unknown", "--nodes\na");
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        try
        {
            _ = Daemon.Infrastructure.CommandLine.Parse(Encoding.UTF8.GetString(input).Split('\n'));
            return 0;
        }
        catch (DaemonStartException usage)
        {
            return usage.ExitCode == Daemon.Infrastructure.ExitCode.Usage
                ? 1
                : throw new PropertyViolationException($"exit code {usage.ExitCode}");
        }
    }
}

/// <summary>Fuzzes the command-line parser of mbr without running the command. Each input line is one argument.</summary>
internal sealed class CliArgumentsTarget : FuzzTarget
{
    private static readonly ParserConfiguration Parser = new() { ResponseFileTokenReplacer = null };

    private readonly RootCommand _root = Mbr.BuildCommandTree(
        new CliHost(Stream.Null, Stream.Null, Stream.Null) { Connector = new ThrowingConnector() });

    public override string Name => "cli/arguments";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["a command", "refused"];

    public override bool IsText => true;

    public override int MaxInputBytes => 200;

    // System.CommandLine builds a tree of results for each command line.
    public override long GetAllocationLimit(int length) => (4096L * length) + (512 * 1024);

    public override int MinExecutionsPerSecond => 0;

    public override int CampaignWeight => 2;

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } = [.. new[]
    {
        "status", "node", "list", "stop", "link", "matrix", "quorum", "set-votes", "group", "send", "ring", "tail", "bench", "key",
        "generate", "config", "init", "import", "--json", "--socket", "--timeout", "--size", "--nodes", "=", "\n", "--", "[", "@file",
    }.Select(Encoding.ASCII.GetBytes)];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return YamlFuzzing.TextSeed("status", "status\n--json");
        yield return YamlFuzzing.TextSeed("send", "ring\nsend\n--size\n16KiB");
        yield return YamlFuzzing.TextSeed("init", "config\ninit\n--nodes\nn1=10.0.0.1:5405\n--cluster\nweb");
        yield return YamlFuzzing.TextSeed("unknown", "frobnicate");
        yield return YamlFuzzing.TextSeed("bench", "bench\nring\n--size=1KiB");
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var parse = _root.Parse(Encoding.UTF8.GetString(input).Split('\n'), Parser);
        return parse.Errors.Count == 0 ? 0 : 1;
    }

    private sealed class ThrowingConnector : IDaemonConnector
    {
        public Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
            throw new PropertyViolationException("parsing the command line must not connect to a daemon");

        public int? GetListenerProcessId(string socket) =>
            throw new PropertyViolationException("parsing the command line must not connect to a daemon");
    }
}

/// <summary>Fuzzes the parser of the daemon endpoint that a client connects to.</summary>
internal sealed class EndpointTarget : FuzzTarget
{
    public override string Name => "client/endpoint";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["socket", "with TLS", "without TLS", "refused"];

    public override bool IsText => true;

    public override int MaxInputBytes => 200;

    // An invalid UTF-8 byte becomes one replacement character, which Uri escapes as nine (%EF%BF%BD). Those 18 bytes are held in the text,
    // in its parts and in intermediate builders.
    public override long GetAllocationLimit(int length) => (256L * length) + 4096;

    public override int MinExecutionsPerSecond => 10_000;

    public override int CampaignWeight => 3;

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } =
    [
        .. new[] { "unix://", "/run/", "https://", "http://", ":", "[::1]", "//", "?", "#", "@", "%2f", "\\" }
            .Select(Encoding.ASCII.GetBytes),
    ];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return YamlFuzzing.TextSeed("path", "/run/membership/api.sock");
        yield return YamlFuzzing.TextSeed("unix", "unix:///run/membership/api.sock");
        yield return YamlFuzzing.TextSeed("tls", "https://10.0.0.1:7801");
        yield return YamlFuzzing.TextSeed("plain", "http://[::1]:7801");
        yield return YamlFuzzing.TextSeed("wrong", "tcp:10.0.0.1");
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (!Endpoint.TryParse(Encoding.UTF8.GetString(input), out var endpoints, out var error))
            return error.Length > 0 ? 3 : throw new PropertyViolationException("an endpoint was rejected without an error message");
        return endpoints switch { [Endpoint.UnixSocket] => 0, [Endpoint.Tls] => 1, _ => 2 };
    }
}
