using System.Net;
using Membership.Grpc.Server.Calls;
using Membership.Grpc.Server.Connections;
using Membership.Grpc.Server.Tls;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Membership.Grpc.Server;

/// <summary>The listeners and options of a <see cref="GrpcServer"/>.</summary>
public sealed record GrpcServerSettings
{
    /// <summary>The path of the Unix socket, or null for no Unix socket.</summary>
    public string? SocketPath { get; init; }

    /// <summary>
    /// The file mode of the Unix socket, which controls who may connect. The default is owner and group. Authorizing individual calls is up
    /// to the services.
    /// </summary>
    public UnixFileMode SocketMode { get; init; } =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.GroupWrite;

    /// <summary>The address for HTTP/2 without TLS, or null for none. Port 0 selects a free port.</summary>
    public IPEndPoint? Tcp { get; init; }

    /// <summary>The listener for HTTP/2 with mutual TLS, or null for none.</summary>
    public TlsListener? Tls { get; init; }

    /// <summary>The connection limits of the Unix socket. The per-source limit applies to each user.</summary>
    public ConnectionLimits SocketLimits { get; init; } = new(4096, 2048);

    /// <summary>Called with the peer and the reason when a Unix socket connection is rejected. Must not throw or block.</summary>
    public Action<string, string>? SocketRefused { get; init; }

    public GrpcServerOptions Options { get; init; } = new();

    /// <summary>The logger factory, or null to disable logging.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }
}

/// <summary>A self-contained gRPC server on Kestrel. It hosts the given services and returns UNIMPLEMENTED for all other methods.</summary>
/// <remarks>
/// The server does not read configuration files, environment variables or the command line. Stopping it ends streaming calls with
/// UNAVAILABLE and waits for unary calls.
/// </remarks>
public sealed class GrpcServer : IAsyncDisposable
{
    private readonly WebApplication _app;
    private int _stopped;

    private GrpcServer(WebApplication app)
    {
        _app = app;
    }

    /// <summary>The addresses that the server listens on, for example to find a dynamically chosen port.</summary>
    public IReadOnlyCollection<string> Addresses =>
        [.. _app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()?.Addresses ?? []];

    /// <summary>
    /// Creates and starts a server. <paramref name="map"/> registers the services with <see cref="GrpcEndpoints.MapGrpcService"/>.
    /// </summary>
    public static async Task<GrpcServer> StartAsync(
        GrpcServerSettings settings, Action<IEndpointRouteBuilder> map, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(settings);
        ArgumentNullException.ThrowIfNull(map);
        if (settings.SocketPath is null && settings.Tcp is null && settings.Tls is null)
            throw new ArgumentException("The settings specify no listener.", nameof(settings));

        var app = Build(settings);
        try
        {
            var gate = app.Services.GetRequiredService<CallMiddleware>();
            app.Use((http, next) => gate.InvokeAsync(http, next));
            map(app);
            await app.StartAsync(cancellationToken).ConfigureAwait(false);
            return new GrpcServer(app);
        }
        catch
        {
            await app.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Ends streaming calls with UNAVAILABLE, rejects new calls, and waits for the remaining calls. Aborts them when the token is
    /// cancelled.
    /// </summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _stopped, 1) != 0) return;
        await _app.Services.GetRequiredService<ActiveStreamTracker>().CancelAllAndWaitAsync(cancellationToken).ConfigureAwait(false);
        await _app.StopAsync(cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        using var now = new CancellationTokenSource();
        await now.CancelAsync().ConfigureAwait(false);
        await StopAsync(now.Token).ConfigureAwait(false);
        await _app.DisposeAsync().ConfigureAwait(false);
    }

    private static WebApplication Build(GrpcServerSettings settings)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddGrpcServices(settings.Options);
        if (settings.LoggerFactory is { } loggers) builder.Services.AddSingleton<ILoggerFactory>(new LostConnectionLoggerFactory(loggers));
        builder.Services.AddLogging();
        builder.Services.Configure<SocketTransportOptions>(transport => transport.ConfigureUnixSockets(settings.SocketMode));
        builder.Services.AddSingleton<IHostLifetime, EmbeddedLifetime>();
        builder.WebHost.UseKestrel(kestrel =>
        {
            kestrel.ConfigureForGrpc();
            if (settings.SocketPath is { } path) kestrel.ListenGrpcUnix(path, settings.SocketLimits, settings.SocketRefused);
            if (settings.Tcp is { } address) kestrel.ListenGrpcTcp(address);
            settings.Tls?.Listen(kestrel);
        });
        return builder.Build();
    }

    /// <summary>A host lifetime that installs no signal handlers, leaving signals to the application that embeds the server.</summary>
    private sealed class EmbeddedLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
