using System.Net;
using Membership.Settings;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Infrastructure;

/// <summary>The output format of the log.</summary>
internal enum LogFormat
{
    /// <summary>Plain text with time, level and message.</summary>
    Text,

    /// <summary>One JSON object per line.</summary>
    Json,

    /// <summary>A syslog priority prefix and no timestamp, because the journal adds its own.</summary>
    Systemd,
}

/// <summary>The command line of membershipd.</summary>
internal sealed record CommandLine
{
    public const string DefaultConfig = "/etc/membership/membership.yaml";
    public const string DefaultStateDirectory = "/var/lib/membership";
    public const string DefaultKeeperDirectory = "/run/membership-keeper";
    public const string DefaultSocket = "/run/membership/api.sock";
    public const string DefaultWitnessConfig = "/etc/membership/witness.yaml";
    public const string DefaultWitnessStateDirectory = "/var/lib/membership-witness";

    /// <summary>The text that --help prints.</summary>
    public const string HelpText = $"""
        usage: membershipd --config FILE --node NAME [options]
               membershipd --dev [--listen HOST:PORT] [--state-dir DIR]
               membershipd --check-config [FILE] [--node NAME] [--effective] [--json]
               membershipd --witness [--config FILE] [--state-dir DIR] [--check-config [FILE]]
               membershipd --replay FILE

          --config FILE            configuration file, identical on all nodes (default {DefaultConfig})
          --node NAME              name of this node in the configuration (default: detected by host name, then by address)
          --state-dir DIR          directory for this node's persistent state (default {DefaultStateDirectory})
          --keeper-dir DIR         directory of the keeper, the privileged resource executor (default: {DefaultKeeperDirectory}
                                   under systemd, otherwise keeper/ in the state directory)
          --socket PATH            Unix socket for clients (default {DefaultSocket}, or api.socket in the configuration)
          --page HOST:PORT         HTTP address for /metrics, /livez, /readyz, /healthz (default: api.page in the configuration, otherwise off)
          --log-format FORMAT      text, json or systemd (default: systemd when run by systemd, otherwise text)
          --log-level LEVEL        error, warning, information, debug or trace (default information)
          --accept-new-identity    start as a new node if both copies of a state file are unreadable
          --allow-fault-injection  for tests only: allow clients to drop UDP packets and freeze this daemon
          --dev                    run a single node for development, without a configuration or root; the SDK and mbr find it
          --listen HOST:PORT       with --dev: also accept clients over TCP, without encryption or authentication
          --witness                run as a quorum witness on a third site instead of as a node; uses
                                   {DefaultWitnessConfig} and {DefaultWitnessStateDirectory}
          --copy-credentials       with --witness, for its systemd unit: copy its files to $RUNTIME_DIRECTORY and exit
          --check-config [FILE]    validate the configuration, print all errors and exit: 0 = valid, 78 = invalid
          --effective              with --check-config: print all effective values, including derived ones
          --json                   with --check-config: print JSON
          --replay FILE            replay a file from mbr record with this version and exit: 0 = same decisions,
                                   1 = different decisions (the first difference is printed)
          --version                print the version and exit
          --help                   print this help and exit

        exit codes: 0 clean shutdown, 64 usage, 65 bad state directory, 70 internal error, 74 I/O error, 78 configuration error

        """;

    public string ConfigFile { get; private init; } = DefaultConfig;

    /// <summary>The name of the local node. If null, the node is detected by host name, then by IP address.</summary>
    public string? NodeName { get; private init; }

    public string StateDirectory { get; private init; } = DefaultStateDirectory;

    /// <summary>The keeper's directory. If null, the default depends on whether the daemon runs under systemd.</summary>
    public string? KeeperDirectory { get; private init; }

    /// <summary>The path of the API socket. If null, api.socket from the configuration or the default path is used.</summary>
    public string? SocketPath { get; private init; }

    /// <summary>The address of the HTTP endpoint. If null, api.page from the configuration is used.</summary>
    public IPEndPoint? PageEndpoint { get; private init; }

    public bool AllowFaultInjection { get; private init; }

    /// <summary>The log format. If null, the format depends on whether standard error is connected to the journal.</summary>
    public LogFormat? LogFormat { get; private init; }

    public LogLevel LogLevel { get; private init; } = LogLevel.Information;

    public bool AcceptNewIdentity { get; private init; }

    public bool ShowVersion { get; private init; }

    public bool ShowHelp { get; private init; }

    public bool CheckConfig { get; private init; }

    /// <summary>True to run as a witness instead of a node. A witness has its own configuration file and gRPC service.</summary>
    public bool RunAsWitness { get; private init; }

    /// <summary>True to copy the witness's files for its unprivileged user, instead of running it.</summary>
    public bool CopiesCredentials { get; private init; }

    /// <summary>True to run a single node for development, with a generated configuration.</summary>
    public bool IsDevelopment { get; private init; }

    /// <summary>The directory for all files of a development daemon, or null for the user's default.</summary>
    public string? DevelopmentDirectory { get; private init; }

    /// <summary>The address on which a development daemon accepts unauthenticated clients, or null for none.</summary>
    public IPEndPoint? PlaintextEndpoint { get; private init; }

    public bool ShowEffectiveConfiguration { get; private init; }

    public bool JsonOutput { get; private init; }

    /// <summary>The file of recorded decisions to replay, or null for a normal run.</summary>
    public string? ReplayFile { get; private init; }

    private static readonly string[] KnownOptions =
    [
        "--config", "--node", "--state-dir", "--keeper-dir", "--socket", "--page", "--allow-fault-injection", "--log-format", "--log-level",
        "--accept-new-identity", "--dev", "--listen", "--copy-credentials",
        "--version", "--help", "--check-config", "--effective", "--json", "--witness", "--replay",
    ];

    /// <summary>The options that cannot be combined with --witness.</summary>
    private static readonly string[] NodeOnlyOptions =
    [
        "--node", "--keeper-dir", "--socket", "--page", "--allow-fault-injection", "--accept-new-identity", "--effective", "--json",
        "--replay",
    ];

    /// <summary>The options that cannot be combined with --dev.</summary>
    private static readonly string[] ClusterOnlyOptions = ["--config", "--node", "--keeper-dir", "--witness", "--check-config", "--replay"];

    /// <summary>Returns the absolute path of the API socket.</summary>
    /// <param name="configured">The value of <c>api.socket</c>, if any.</param>
    public string ResolveSocketPath(string? configured) => Path.GetFullPath(SocketPath ?? configured ?? DefaultSocket);

    /// <summary>Parses the arguments. <c>--option VALUE</c> and <c>--option=VALUE</c> are equivalent.</summary>
    /// <exception cref="DaemonStartException">Exit code 64. The message names the invalid argument and the expected form.</exception>
    public static CommandLine Parse(IReadOnlyList<string> arguments)
    {
        var line = new CommandLine();
        HashSet<string> seen = [];
        for (var i = 0; i < arguments.Count; i++)
        {
            var equals = arguments[i].StartsWith("--", StringComparison.Ordinal) ? arguments[i].IndexOf('=') : -1;
            var name = equals < 0 ? arguments[i] : arguments[i][..equals];
            var inlineValue = equals < 0 ? null : arguments[i][(equals + 1)..];
            if (!seen.Add(name)) throw UsageError($"{Printable.Quote(name)} is specified twice");
            string ReadValue()
            {
                var value = inlineValue ?? (i + 1 < arguments.Count ? arguments[++i] : null);
                if (string.IsNullOrEmpty(value) || inlineValue is null && value.StartsWith("--", StringComparison.Ordinal))
                    throw UsageError($"{name} needs a value");
                return value;
            }
            var optional = inlineValue ?? (i + 1 < arguments.Count && !arguments[i + 1].StartsWith('-') ? arguments[i + 1] : null);
            if (inlineValue is not null && IsFlag(name)) throw UsageError($"{name} takes no value");
            switch (name)
            {
                case "--config": line = line with { ConfigFile = ReadValue() }; break;
                case "--node": line = line with { NodeName = ReadValue() }; break;
                case "--state-dir": line = line with { StateDirectory = ReadValue() }; break;
                case "--keeper-dir": line = line with { KeeperDirectory = ReadValue() }; break;
                case "--socket": line = line with { SocketPath = ReadValue() }; break;
                case "--page": line = line with { PageEndpoint = ParseEndpoint(name, ReadValue()) }; break;
                case "--listen": line = line with { PlaintextEndpoint = ParseEndpoint(name, ReadValue()) }; break;
                case "--dev": line = line with { IsDevelopment = true }; break;
                case "--log-format": line = line with { LogFormat = ParseLogFormat(ReadValue()) }; break;
                case "--log-level": line = line with { LogLevel = ParseLogLevel(ReadValue()) }; break;
                case "--allow-fault-injection": line = line with { AllowFaultInjection = true }; break;
                case "--accept-new-identity": line = line with { AcceptNewIdentity = true }; break;
                case "--version": line = line with { ShowVersion = true }; break;
                case "--help" or "-h": line = line with { ShowHelp = true }; break;
                case "--effective": line = line with { ShowEffectiveConfiguration = true }; break;
                case "--json": line = line with { JsonOutput = true }; break;
                case "--replay": line = line with { ReplayFile = ReadValue() }; break;
                case "--witness": line = line with { RunAsWitness = true }; break;
                case "--copy-credentials": line = line with { CopiesCredentials = true }; break;
                case "--check-config":
                    if (optional is not null && inlineValue is null) i++;
                    line = line with { CheckConfig = true, ConfigFile = optional ?? line.ConfigFile };
                    break;
                default: throw UnknownOptionError(name);
            }
        }
        if (!line.CheckConfig && (line.ShowEffectiveConfiguration || line.JsonOutput))
            throw UsageError($"{(line.ShowEffectiveConfiguration ? "--effective" : "--json")} requires --check-config");
        if (line is { CopiesCredentials: true, RunAsWitness: false }) throw UsageError("--copy-credentials requires --witness");
        if (line.IsDevelopment) return ApplyDevelopmentOptions(line, seen);
        if (line.PlaintextEndpoint is not null) throw UsageError("--listen requires --dev; a cluster node uses api.tcp with mutual TLS");
        return line.RunAsWitness ? ApplyWitnessDefaults(line, seen) : line;
    }

    public CommandLine WithStateDirectory(string directory) => this with { StateDirectory = directory };

    /// <summary>Returns this command line with the files of a development daemon filled in.</summary>
    public CommandLine WithDevelopmentFiles(string configFile, string nodeName, string stateDirectory, string defaultSocket) => this with
    {
        ConfigFile = configFile,
        NodeName = nodeName,
        StateDirectory = stateDirectory,
        KeeperDirectory = Path.Combine(stateDirectory, "keeper"),
        SocketPath = SocketPath ?? defaultSocket,
    };

    private static CommandLine ApplyDevelopmentOptions(CommandLine line, HashSet<string> seen)
    {
        if (ClusterOnlyOptions.FirstOrDefault(seen.Contains) is { } wrong) throw UsageError($"{wrong} cannot be used with --dev");
        return seen.Contains("--state-dir") ? line with { DevelopmentDirectory = line.StateDirectory } : line;
    }

    private static CommandLine ApplyWitnessDefaults(CommandLine line, HashSet<string> seen)
    {
        if (NodeOnlyOptions.FirstOrDefault(seen.Contains) is { } wrong) throw UsageError($"{wrong} cannot be used with --witness");
        if (!seen.Contains("--state-dir")) line = line with { StateDirectory = DefaultWitnessStateDirectory };
        return line.ConfigFile == DefaultConfig && !seen.Contains("--config") ? line with { ConfigFile = DefaultWitnessConfig } : line;
    }

    private static bool IsFlag(string name) =>
        name is "--allow-fault-injection" or "--accept-new-identity" or "--version" or "--help" or "--effective" or "--json" or "--witness"
            or "--dev" or "--copy-credentials";

    private static IPEndPoint ParseEndpoint(string option, string text) =>
        NodeAddress.TryParseEndPoint(text, out var at) && at.Port != 0
            ? at
            : throw UsageError($"{option} {Printable.Quote(text)} is invalid; expected an address and port such as 127.0.0.1:7800");

    private static LogFormat ParseLogFormat(string text) => text switch
    {
        "text" => Infrastructure.LogFormat.Text,
        "json" => Infrastructure.LogFormat.Json,
        "systemd" => Infrastructure.LogFormat.Systemd,
        _ => throw UsageError($"--log-format {Printable.Quote(text)} is invalid; expected text, json or systemd"),
    };

    private static LogLevel ParseLogLevel(string text) => text switch
    {
        "error" => LogLevel.Error,
        "warning" => LogLevel.Warning,
        "information" or "info" => LogLevel.Information,
        "debug" => LogLevel.Debug,
        "trace" => LogLevel.Trace,
        _ => throw UsageError($"--log-level {Printable.Quote(text)} is invalid; expected error, warning, information, debug or trace"),
    };

    private static DaemonStartException UnknownOptionError(string name)
    {
        var nearest = SpellingSuggester.FindClosest(name, KnownOptions);
        return UsageError($"unknown option {Printable.Quote(name)}{(nearest is null ? "" : $"; did you mean {nearest}?")}");
    }

    private static DaemonStartException UsageError(string text) => new(ExitCode.Usage, $"membershipd: {text}. See membershipd --help.");
}
