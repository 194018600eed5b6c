using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using Grpc.Net.Client;
using Membership.Grpc;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;

namespace Membership.Client;

/// <summary>The address on which a daemon listens.</summary>
internal abstract record Endpoint
{
    /// <summary>The gRPC receive limit: a payload of up to 16 MiB plus its envelope.</summary>
    public const int MaxReceiveBytes = 17 << 20;

    private Endpoint()
    {
    }

    /// <summary>Parses one endpoint, whose path may contain commas, or a comma-separated list.</summary>
    /// <exception cref="ArgumentException">The text is neither.</exception>
    public static IReadOnlyList<Endpoint> Parse(string text) =>
        TryParse(text, out var endpoints, out string? error) ? endpoints : throw new ArgumentException(error, nameof(text));

    public static bool TryParse(string? text, out IReadOnlyList<Endpoint> endpoints, [NotNullWhen(false)] out string? error)
    {
        text ??= "";
        var parts = text.Split(',', StringSplitOptions.TrimEntries);
        endpoints = [.. parts.Select(ParseOne).OfType<Endpoint>()];
        if (parts.Length == 1 || endpoints.Count < parts.Length) endpoints = ParseOne(text) is { } only ? [only] : [];
        error = endpoints.Count > 0 ? null : $"'{text}' is not a valid endpoint. Use unix:///path/to/api.sock or https://host:port.";
        return error is null;
    }

    private static Endpoint? ParseOne(string text)
    {
        if (text.StartsWith('/') || text.StartsWith("./", StringComparison.Ordinal)) return new UnixSocket(text);
        if (text.StartsWith("unix:///", StringComparison.Ordinal)) return new UnixSocket(text["unix://".Length..]);
        if (!TryParseUri(text, out var address)) return null;
        return address.Scheme == Uri.UriSchemeHttp ? new Tcp(address) : address.Scheme == Uri.UriSchemeHttps ? new Tls(address) : null;
    }

    /// <summary>Parses a URI, rejecting IPv4 hosts that .NET would reinterpret, such as 010.0.0.1 (read as 8.0.0.1).</summary>
    public static bool TryParseUri(string text, [NotNullWhen(true)] out Uri? address)
    {
        if (Uri.TryCreate(text, UriKind.Absolute, out address) && address.HostNameType == UriHostNameType.IPv4
            && !text.Contains(address.Host, StringComparison.Ordinal))
            address = null;
        return address is not null;
    }

    public abstract GrpcChannel OpenChannel(MembershipClientOptions options);

    /// <summary>Whether the endpoint requires TLS certificates.</summary>
    public virtual bool RequiresTls => false;

    public abstract Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken);

    /// <summary>A local Unix socket. The server's user is verified before anything is sent.</summary>
    public sealed record UnixSocket(string Path) : Endpoint
    {
        public override GrpcChannel OpenChannel(MembershipClientOptions options) =>
            UnixChannel.Open(Path, options.TrustedServerUsers, MaxReceiveBytes);

        public override async Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
            await UnixChannel.ConnectAsync(Path, options.TrustedServerUsers, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>A mutual TLS connection to a remote daemon.</summary>
    public sealed record Tls(Uri Address) : Endpoint
    {
        public override GrpcChannel OpenChannel(MembershipClientOptions options) =>
            TlsChannel.OpenWithOptions(Address, () => CreateTlsOptions(options), MaxReceiveBytes);

        public override bool RequiresTls => true;

        public override async Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
            await TlsChannel.ConnectAsync(Address, CreateTlsOptions(options), cancellationToken).ConfigureAwait(false);

        private SslClientAuthenticationOptions CreateTlsOptions(MembershipClientOptions options) => options switch
        {
            { CertificateProvider: { } provide } => TlsChannel.CreateOptions(Address, provide()),
            { Tls: { } files } => TlsChannel.LoadOptions(Address, files),
            _ => throw new ArgumentException($"The endpoint {Address} needs certificates: set {nameof(MembershipClientOptions.Tls)}."),
        };
    }

    /// <summary>HTTP/2 without TLS.</summary>
    public sealed record Tcp(Uri Address) : Endpoint
    {
        public override GrpcChannel OpenChannel(MembershipClientOptions options) =>
            ClientChannel.Open(Address.ToString(), token => ConnectAsync(options, token), MaxReceiveBytes);

        public override async Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
            await TcpConnector.ConnectAsync(Address, cancellationToken).ConfigureAwait(false);
    }
}
