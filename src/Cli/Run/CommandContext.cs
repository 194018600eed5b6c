using System.Text.Json;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Run;

/// <summary>One run of one command: its host, the common options, and the way to its daemon.</summary>
/// <param name="Host">The process it runs in.</param>
/// <param name="Socket">The daemon's socket.</param>
/// <param name="Timeout">How long any single answer may take.</param>
/// <param name="Json">Write JSON instead of text.</param>
internal sealed record CommandContext(CliHost Host, string Socket, TimeSpan Timeout, bool Json)
{
    /// <summary>What the SDK waits longer than the command, whose words say what was waited for; and how long a daemon has to end a stream that is complete.</summary>
    public static readonly TimeSpan Slack = TimeSpan.FromMilliseconds(200);

    /// <summary>The command as daemons are told it, for example <c>mbr group send</c>.</summary>
    public string Program { get; init; } = "mbr";

    /// <summary>What --socket says; null: it is not there.</summary>
    public string? SocketOption { get; init; }

    /// <summary>The files of mutual TLS for daemons of other machines, as far as they are named.</summary>
    public NamedTlsFiles Tls { get; init; } = new(null, null, null);

    /// <summary>Connects within the time limit.</summary>
    public Task<MembershipClient> ConnectAsync(CancellationToken cancellationToken) => ConnectAsync(Socket, cancellationToken);

    /// <summary>Connects to another socket, or to a daemon of another machine (<c>https://host:port</c>), within the time limit.</summary>
    /// <param name="socket">Where the daemon listens.</param>
    /// <param name="cancellationToken">Stops the waiting.</param>
    /// <param name="configure">Changes the options of the SDK.</param>
    public Task<MembershipClient> ConnectAsync(string socket, CancellationToken cancellationToken, Action<MembershipClientOptions>? configure = null) =>
        WithinTimeoutAsync(socket, "connecting", token =>
        {
            var options = OptionsOf(socket);
            configure?.Invoke(options);
            return Host.Connector.ConnectAsync(options, token);
        }, cancellationToken);

    /// <summary>Runs one call and throws <c>MB1206</c> when it takes longer than the time limit, also when the call ignores its token.</summary>
    public Task<T> WithinTimeoutAsync<T>(string doing, Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken) =>
        WithinTimeoutAsync(Socket, doing, call, cancellationToken);

    /// <summary>As above, for a call without a result.</summary>
    public Task WithinTimeoutAsync(string doing, Func<CancellationToken, Task> call, CancellationToken cancellationToken) =>
        WithinTimeoutAsync(Socket, doing, async token =>
        {
            await call(token);
            return true;
        }, cancellationToken);

    /// <summary>How the cluster is, as that daemon sees it, within the time limit.</summary>
    public Task<GetStatusResponse> ReadStatusAsync(MembershipClient daemon, CancellationToken cancellationToken) =>
        WithinTimeoutAsync("reading the status", daemon.GetStatusAsync, cancellationToken);

    /// <summary>Writes the answer of the command: one object of JSON, or a line of text.</summary>
    public void Answer(Action<Utf8JsonWriter> json, string text) => Host.Out.WriteLine(Json ? JsonText.Object(json) : Escape.ForTerminal(text));

    /// <summary>Writes the answer of the command: one object of JSON, or what is drawn.</summary>
    public void Answer(Action<Utf8JsonWriter> json, Func<Screen> draw)
    {
        if (Json)
            Host.Out.WriteLine(JsonText.Object(json));
        else
            draw().WriteTo(Host.Out);
    }

    // A command ends with its connection: whoever started it decides whether to try again.
    private MembershipClientOptions OptionsOf(string socket)
    {
        var address = RemoteProbe.IsRemote(socket) ? RemoteProbe.Parse(socket) : null;
        return new MembershipClientOptions
        {
            Endpoint = address?.GetLeftPart(UriPartial.Authority) ?? socket,
            Tls = address is null ? null : Tls.Require(),
            ProgramName = Program,
            CallTimeout = Timeout + Slack,
            ReconnectFor = TimeSpan.Zero,
            TimeProvider = Host.Time,
        };
    }

    private async Task<T> WithinTimeoutAsync<T>(
        string socket, string doing, Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(Timeout, Host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            return await call(either.Token).MayBeAbandoned().WaitAsync(either.Token);
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new CliException(ErrorCatalogue.TimedOut,
                ("socket", socket), ("timeout", Durations.Format(Timeout)), ("doing", doing));
        }
        catch (MembershipException failure)
        {
            throw DaemonErrors.Translate(failure, socket);
        }
    }
}
