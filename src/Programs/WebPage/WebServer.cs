using System.Net;
using System.Net.Security;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Connections;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Membership.Web;

/// <summary>The address, certificate and limits of a <see cref="WebServer"/>.</summary>
/// <param name="Endpoint">The host need not have the address yet, so it may be a virtual IP. Port 0 selects a free port.</param>
public sealed record WebListener(IPEndPoint Endpoint)
{
    /// <summary>Returns the certificate for a new connection. If this is null, the server speaks plain HTTP.</summary>
    public Func<SslStreamCertificateContext>? GetCertificate { get; init; }

    /// <summary>If set, only connections to an address in this network are served.</summary>
    public IPNetwork? Within { get; init; }

    public int ConnectionsMax { get; init; } = HttpRequestLimits.ConnectionsMax;

    /// <summary>A body that the handler does not read is discarded.</summary>
    public int BodyBytesMax { get; init; } = HttpRequestLimits.BodyBytesMax;
}

/// <summary>Kestrel with one listener, one handler and the <see cref="HttpRequestLimits"/>.</summary>
public sealed class WebServer : IAsyncDisposable
{
    private readonly WebApplication _app;

    private WebServer(WebApplication app, IPEndPoint endpoint) => (_app, Endpoint) = (app, endpoint);

    /// <summary>The address and the actual port.</summary>
    public IPEndPoint Endpoint { get; }

    /// <exception cref="IOException">The address is in use.</exception>
    /// <exception cref="System.Net.Sockets.SocketException">The address cannot be used for another reason.</exception>
    public static async Task<WebServer> StartAsync(WebListener listener, RequestDelegate handle, ILoggerFactory loggers)
    {
        ListenOptions? bound = null;
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = "/" });
        builder.Services.AddSingleton(loggers);
        builder.Services.AddLogging();
        builder.Services.AddSingleton<IHostLifetime, NoOpHostLifetime>();
        builder.Services.Configure<SocketTransportOptions>(static transport => transport.CreateBoundListenSocket = GrpcListeners.BindTcp);
        builder.WebHost.UseKestrel(kestrel =>
        {
            SetLimits(kestrel, listener);
            kestrel.Listen(listener.Endpoint, options => Configure(bound = options, listener));
        });
        var app = builder.Build();
        try
        {
            app.Run(handle);
            await app.StartAsync();
            return new WebServer(app, bound?.IPEndPoint ?? listener.Endpoint);
        }
        catch
        {
            await app.DisposeAsync();
            throw;
        }
    }

    /// <summary>Closes all connections at once.</summary>
    public async ValueTask DisposeAsync()
    {
        await _app.StopAsync(new CancellationToken(canceled: true));
        await _app.DisposeAsync();
    }

    private static void SetLimits(KestrelServerOptions kestrel, WebListener listener)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxConcurrentUpgradedConnections = 0;
        kestrel.Limits.MaxRequestBodySize = listener.BodyBytesMax;
        kestrel.Limits.MaxRequestLineSize = HttpRequestLimits.RequestLineBytesMax;
        kestrel.Limits.MaxRequestHeadersTotalSize = HttpRequestLimits.HeaderBytesMax;
        kestrel.Limits.MaxRequestHeaderCount = HttpRequestLimits.HeadersMax;
        kestrel.Limits.RequestHeadersTimeout = HttpRequestLimits.HeadersTimeout;
        kestrel.Limits.KeepAliveTimeout = HttpRequestLimits.KeepAliveTimeout;
    }

    private static void Configure(ListenOptions options, WebListener listener)
    {
        var limiter = new ConnectionLimiter(new ConnectionLimits(listener.ConnectionsMax, HttpRequestLimits.ConnectionsPerAddressMax));
        options.Use(next => async connection =>
        {
            if (listener.Within is { } network && !(connection.LocalEndPoint is IPEndPoint local && network.Contains(local.Address)))
                return;
            using var slot = limiter.TryAcquireSlot($"{(connection.RemoteEndPoint as IPEndPoint)?.Address}", out _);
            if (slot is not null) await next(connection);
        });
        options.Protocols = listener.GetCertificate is null ? HttpProtocols.Http1 : HttpProtocols.Http1AndHttp2;
        if (listener.GetCertificate is not { } getCertificate) return;
        options.UseHttps(new TlsHandshakeCallbackOptions
        {
            HandshakeTimeout = HttpRequestLimits.HeadersTimeout,
            OnConnection = _ => ValueTask.FromResult(new SslServerAuthenticationOptions { ServerCertificateContext = getCertificate() }),
        });
    }

    /// <summary>A host lifetime that does nothing, so that the program handles process signals instead of ASP.NET Core.</summary>
    private sealed class NoOpHostLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
