using System.Globalization;
using Membership.Client;
using Membership.Grpc.Unix;

namespace Membership.Page;

/// <summary>The command line of membership-page.</summary>
internal sealed record CommandLine
{
    public const string HelpText = $"""
        usage: membership-page [--socket PATH] [--state-dir DIR]

        Serves the cluster's web page over HTTPS at api.login.listen. The unit membership-page runs this. See mbr-page(1).

          --socket PATH     the daemon's Unix socket (default {DaemonSocket.DefaultPath})
          --state-dir DIR   where to keep the generated certificate (default {DefaultStateDirectory})
          --timeout-ms N    how long to wait for the daemon to respond (default 3000)
          --help            print this help and exit

        mbr page and mbr demo use these options:
          --local PORT      serve HTTP on 127.0.0.1 with the caller's rights, and print a URL with an access token
          --configure       with --local: let the page change the configuration
          --demo            with --local: read from each --socket, and omit advice for production hosts
          --until-eof       exit when standard input ends

        exit codes: 0 stopped, 64 usage, 70 internal error, 74 cannot listen

        """;

    private const string DefaultStateDirectory = "/var/lib/membership-page";

    public IReadOnlyList<string> Sockets { get; private init; } = [];

    public string StateDirectory { get; private init; } = DefaultStateDirectory;

    public TimeSpan Timeout { get; private init; } = TimeSpan.FromSeconds(3);

    /// <summary>The port on the loopback address, or null to serve logins.</summary>
    public int? LocalPort { get; private init; }

    public bool MayConfigure { get; private init; }

    public bool IsDemo { get; private init; }

    public bool EndsWithInput { get; private init; }

    public bool ShowHelp { get; private init; }

    /// <exception cref="StartException">An argument is invalid.</exception>
    public static CommandLine Parse(IEnumerable<string> arguments)
    {
        var (line, rest) = (new CommandLine(), new Queue<string>(arguments));
        while (rest.TryDequeue(out var name))
        {
            line = name switch
            {
                "--socket" => line with { Sockets = [.. line.Sockets, ReadValue(name)] },
                "--state-dir" => line with { StateDirectory = ReadValue(name) },
                "--timeout-ms" => line with { Timeout = TimeSpan.FromMilliseconds(ReadNumber(name, 1, int.MaxValue)) },
                "--local" => line with { LocalPort = ReadNumber(name, 0, ushort.MaxValue) },
                "--configure" => line with { MayConfigure = true },
                "--demo" => line with { IsDemo = true },
                "--until-eof" => line with { EndsWithInput = true },
                "--help" or "-h" => line with { ShowHelp = true },
                _ => throw CreateError($"unknown option {Text.Printable.Quote(name)}"),
            };
        }

        if (line is { LocalPort: null } and ({ MayConfigure: true } or { IsDemo: true }))
            throw CreateError("--configure and --demo require --local");
        if (line is { IsDemo: false, Sockets.Count: > 1 }) throw CreateError("--socket is specified twice");
        return line.Sockets.Count == 0 ? line with { Sockets = [DaemonSocket.DefaultPath] } : line;

        string ReadValue(string name) =>
            rest.TryDequeue(out var value) && value.Length > 0 ? value : throw CreateError($"{name} needs a value");

        int ReadNumber(string name, int min, int max) =>
            int.TryParse(ReadValue(name), NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min && number <= max
                ? number
                : throw CreateError($"{name} needs a number from {min} to {max}");
    }

    /// <summary>Creates a client for one of <see cref="Sockets"/>. Certificates and the daemon's user come from mbr's variables.</summary>
    /// <exception cref="StartException">The address or the daemon's user is invalid.</exception>
    public MembershipClient CreateClient(string socket)
    {
        var options = new MembershipClientOptions
        {
            Endpoint = socket.Contains("://", StringComparison.Ordinal) && LocalPort is not null ? socket : DaemonSocket.ToEndpoint(socket),
            TrustedServerUsers = ReadTrustedUsers(),
            CallTimeout = Timeout,
            ReconnectFor = TimeSpan.Zero,
        };
        return options.Check() is [var error, ..] ? throw CreateError(error.TrimEnd('.')) : MembershipClient.Create(options);
    }

    private static IReadOnlyCollection<uint> ReadTrustedUsers()
    {
        try
        {
            return DaemonSocket.ReadTrustedUsers(Environment.GetEnvironmentVariable);
        }
        catch (FormatException error)
        {
            throw CreateError(error.Message);
        }
    }

    private static StartException CreateError(string problem) => new(ExitCode.Usage, $"{problem}; see membership-page --help");
}
