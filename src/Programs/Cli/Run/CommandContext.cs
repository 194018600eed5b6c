using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Run;

/// <summary>The context of one command invocation: its host, the common options and access to the daemon.</summary>
/// <param name="Host">The streams, environment and clock of the process.</param>
/// <param name="Socket">The daemon's socket path or remote address.</param>
/// <param name="Timeout">The timeout for each daemon response.</param>
/// <param name="Json">Whether to write JSON instead of text.</param>
internal sealed record CommandContext(CliHost Host, string Socket, TimeSpan Timeout, bool Json)
{
    /// <summary>
    /// The margin added to the SDK's timeout so that the command's timeout, whose error names the operation, fires first. It is also the
    /// time a daemon gets to close a completed stream.
    /// </summary>
    public static readonly TimeSpan TimeoutMargin = TimeSpan.FromMilliseconds(200);

    /// <summary>The client name reported to the daemon, for example <c>mbr group send</c>.</summary>
    public string ClientName { get; init; } = "mbr";

    /// <summary>The value of <c>--socket</c>, or null if the option was not given.</summary>
    public string? SocketOption { get; init; }

    /// <summary>The mutual TLS files for remote daemons. Some or all may be unspecified.</summary>
    public OptionalTlsFiles Tls { get; init; } = new(null, null, null);

    /// <summary>Connects to the daemon within the command's timeout.</summary>
    public Task<MembershipClient> ConnectAsync(CancellationToken cancellationToken) => ConnectAsync(Socket, cancellationToken);

    /// <summary>Connects to the given socket or remote daemon (<c>https://host:port</c>) within the command's timeout.</summary>
    /// <param name="socket">The daemon's socket path or remote address.</param>
    /// <param name="cancellationToken">Cancels the connection attempt.</param>
    /// <param name="configure">Adjusts the SDK options before connecting.</param>
    public Task<MembershipClient> ConnectAsync(
        string socket, CancellationToken cancellationToken, Action<MembershipClientOptions>? configure = null) =>
        WithinTimeoutAsync(socket, "connecting", token =>
        {
            var options = CreateClientOptions(socket);
            configure?.Invoke(options);
            return Host.Connector.ConnectAsync(options, token);
        }, cancellationToken);

    /// <summary>
    /// Runs one call and throws <c>MB1206</c> if it exceeds the command's timeout, even if the call ignores its cancellation token.
    /// </summary>
    public Task<T> WithinTimeoutAsync<T>(string operation, Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken) =>
        WithinTimeoutAsync(Socket, operation, call, cancellationToken);

    /// <summary>Runs one call that has no result and throws <c>MB1206</c> if it exceeds the command's timeout.</summary>
    public Task WithinTimeoutAsync(string operation, Func<CancellationToken, Task> call, CancellationToken cancellationToken) =>
        WithinTimeoutAsync(Socket, operation, async token =>
        {
            await call(token);
            return true;
        }, cancellationToken);

    /// <summary>Reads the cluster status from a daemon within the command's timeout.</summary>
    public Task<GetStatusResponse> ReadStatusAsync(MembershipClient daemon, CancellationToken cancellationToken) =>
        WithinTimeoutAsync("reading the status", daemon.GetStatusAsync, cancellationToken);

    /// <summary>Prints the command's result as one JSON object or as a line of text.</summary>
    public void WriteResult(Func<IJsonDocument> json, string text) =>
        Host.Out.WriteLine(Json ? JsonText.Format(json()) : Escape.ForTerminal(text));

    /// <summary>Prints the command's result as one JSON object or as formatted text.</summary>
    public void WriteResult(Func<IJsonDocument> json, Func<Screen> draw)
    {
        if (Json)
            Host.Out.WriteLine(JsonText.Format(json()));
        else
            draw().WriteTo(Host.Out);
    }

    // Reconnection is disabled: a command fails when its connection breaks, and the caller decides whether to retry.
    private MembershipClientOptions CreateClientOptions(string socket)
    {
        var address = RemoteDaemonProbe.IsRemote(socket) ? RemoteDaemonProbe.Parse(socket) : null;
        return new MembershipClientOptions
        {
            Endpoint = address?.GetLeftPart(UriPartial.Authority) ?? socket,
            Tls = address is null ? null : Tls.Require(),
            ProgramName = ClientName,
            CallTimeout = Timeout + TimeoutMargin,
            ReconnectFor = TimeSpan.Zero,
            TimeProvider = Host.Time,
        };
    }

    private async Task<T> WithinTimeoutAsync<T>(
        string socket, string operation, Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        using var timeoutSource = new CancellationTokenSource(Timeout, Host.Time);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token);
        try
        {
            return await call(linkedSource.Token).IgnoreFailureIfAbandoned().WaitAsync(linkedSource.Token);
        }
        catch (OperationCanceledException) when (timeoutSource.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new CliException(ErrorCatalogue.TimedOut,
                ("socket", socket), ("timeout", DurationAndSizeText.FormatDuration(Timeout)), ("doing", operation));
        }
        catch (MembershipException failure)
        {
            throw DaemonErrors.Translate(failure, socket);
        }
    }

    /// <summary>Writes a warning to standard error, which is reserved for an error's document in JSON mode.</summary>
    public void Warn(string text)
    {
        if (!Json) Host.Error.WriteLine(Escape.ForTerminal($"warning: {text}"));
    }
}
