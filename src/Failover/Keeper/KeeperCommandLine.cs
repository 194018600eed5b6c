namespace Membership.Keeper;

/// <summary>The parsed command-line options of membership-keeper.</summary>
internal sealed record KeeperCommandLine
{
    public const string DefaultDirectory = "/run/membership-keeper";

    /// <summary>The text that --help prints.</summary>
    public const string Help = $"""
        usage: membership-keeper [--dir DIR] [--idle-exit]

        Starts and stops cluster resources on this node for membershipd. Stops them when membershipd no longer renews its lease.

          --dir DIR      directory for the socket, lease file and logs (default {DefaultDirectory}; created with mode 0700)
          --idle-exit    exit after 10 s with no resources and no daemon connected
          --version      print the version and exit
          --help         print this help and exit

        exit codes: 0 normal exit (resources keep running), 64 usage error, 65 directory in use by another keeper, 70 internal error, 74 I/O error

        """;

    public string RuntimeDirectory { get; private init; } = DefaultDirectory;

    public bool ExitWhenIdle { get; private init; }

    public bool ShowVersion { get; private init; }

    public bool ShowHelp { get; private init; }

    /// <summary>Parses the command-line arguments. <c>--dir DIR</c> and <c>--dir=DIR</c> are equivalent.</summary>
    /// <exception cref="KeeperStartException">
    /// An argument is invalid (exit code 64). The message names it and points to the correct usage.
    /// </exception>
    public static KeeperCommandLine Parse(IReadOnlyList<string> arguments)
    {
        var options = new KeeperCommandLine();
        for (var i = 0; i < arguments.Count; i++)
        {
            var (name, inlineValue) = arguments[i].Split('=', 2) is [var left, var right] ? (left, right) : (arguments[i], null);
            if (inlineValue is not null && name is not "--dir") throw UsageError($"unknown option {arguments[i]}");
            options = name switch
            {
                "--dir" => options with { RuntimeDirectory = ParseDirectory(inlineValue ?? (++i < arguments.Count ? arguments[i] : "")) },
                "--idle-exit" => options with { ExitWhenIdle = true },
                "--version" => options with { ShowVersion = true },
                "--help" or "-h" => options with { ShowHelp = true },
                _ => throw UsageError($"unknown option {name}"),
            };
        }

        return options;
    }

    private static string ParseDirectory(string value) =>
        value.Length == 0 || value.StartsWith("--", StringComparison.Ordinal)
            ? throw UsageError("--dir requires a directory")
            : Path.TrimEndingDirectorySeparator(Path.GetFullPath(value));

    private static KeeperStartException UsageError(string text) =>
        new(ExitCode.UsageError, $"membership-keeper: {text}. See membership-keeper --help.");
}
