using System.CommandLine;
using Membership.Grpc.Unix;

namespace Membership.Cli.Run;

/// <summary>Adds the shared options and error handling to every command that connects to a daemon.</summary>
internal static class CommonOptions
{
    /// <summary>The daemon socket used when neither <c>--socket</c> nor <c>MBR_SOCKET</c> is set.</summary>
    public const string DefaultSocket = DaemonSocket.DefaultPath;

    /// <summary>The name of the option that selects the daemon.</summary>
    public const string SocketOptionName = "--socket";

    /// <summary>The largest value that <c>--timeout</c> accepts.</summary>
    public static readonly TimeSpan TimeoutMax = TimeSpan.FromHours(24);

    /// <summary>
    /// Adds the common options to a command and sets <paramref name="action"/> as its handler. Errors propagate to <see cref="Mbr"/>, which
    /// prints them.
    /// </summary>
    public static Command WithDaemon(
        this Command command, CliHost host, Func<CommandContext, ParseResult, CancellationToken, Task<int>> action) =>
        Configure(command, host, action, () => DevelopmentSocket.Find(host.GetEnvironmentVariable) ?? DefaultSocket);

    /// <summary>Like <see cref="WithDaemon"/>, but never finds a development daemon. For commands that set up a cluster node.</summary>
    public static Command WithSystemDaemon(
        this Command command, CliHost host, Func<CommandContext, ParseResult, CancellationToken, Task<int>> action) =>
        Configure(command, host, action, static () => DefaultSocket);

    private static Command Configure(
        Command command, CliHost host, Func<CommandContext, ParseResult, CancellationToken, Task<int>> action, Func<string> findSocket)
    {
        var json = new Option<bool>("--json") { Description = "Write one JSON object instead of text. Numeric values are JSON numbers." };
        var socket = new Option<string?>(SocketOptionName)
        {
            Description = $"The daemon's Unix socket, or https://HOST:PORT of a remote daemon (or MBR_SOCKET; default {DefaultSocket}).",
            HelpName = "PATH",
        };
        var timeout = new Option<string>("--timeout")
        {
            Description = "How long to wait for the daemon to respond.",
            HelpName = "DURATION",
            DefaultValueFactory = static _ => "3s",
        };
        var tls = new TlsOptions();
        command.Options.Add(json);
        command.Options.Add(socket);
        command.Options.Add(timeout);
        tls.AddTo(command);
        command.SetAction(async (parse, cancellationToken) =>
        {
            var socketOptionValue = parse.GetValue(socket);
            var address = socketOptionValue ?? host.GetEnvironmentVariable("MBR_SOCKET");
            var responseTimeout = OptionValues.ParseDuration(parse, timeout, TimeSpan.FromMilliseconds(1), TimeoutMax);
            var context = new CommandContext(
                host, address is { Length: > 0 } ? address : findSocket(), responseTimeout, parse.GetValue(json))
            {
                ClientName = UsageErrors.GetCommandPath(parse.CommandResult),
                SocketOption = socketOptionValue,
                Tls = tls.Read(host, parse),
            };
            try
            {
                return await action(context, parse, cancellationToken);
            }
            catch (Exception failure) when (failure is not CliException && ChangeErrors.Translate(failure, context) is { } error)
            {
                throw error;
            }
        });
        return command;
    }
}
