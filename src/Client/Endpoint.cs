using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using System.Net.Sockets;
using Grpc.Net.Client;
using Membership.Grpc;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;

namespace Membership.Client;

/// <summary>The address on which a daemon listens.</summary>
internal abstract record Endpoint
{
    /// <summary>The gRPC receive limit: a payload of up to 16 MiB plus its envelope.</summary>
    private const int MaxReceiveBytes = 17 << 20;

    private Endpoint()
    {
    }

    /// <exception cref="ArgumentException">The text is not a valid endpoint.</exception>
    public static Endpoint Parse(string text) =>
        TryParse(text, out var endpoint, out string? error) ? endpoint : throw new ArgumentException(error, nameof(text));

    public static bool TryParse(string? text, [NotNullWhen(true)] out Endpoint? endpoint, [NotNullWhen(false)] out string? error)
    {
        endpoint = null;
        error = null;
        text ??= "";
        if (EndpointList.TryParse(text) is { } several) endpoint = several;
        else if (text.StartsWith('/') || text.StartsWith("./", StringComparison.Ordinal)) endpoint = new UnixSocket(text);
        else if (text.StartsWith("unix:///", StringComparison.Ordinal)) endpoint = new UnixSocket(text["unix://".Length..]);
        else if (TryParseUri(text, out var address) && address.Scheme == Uri.UriSchemeHttp) endpoint = new Tcp(address);
        else if (address?.Scheme == Uri.UriSchemeHttps) endpoint = new Tls(address);
        else error = $"'{text}' is not a valid endpoint. Use unix:///path/to/api.sock or https://host:port.";
        return endpoint is not null;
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

    private protected abstract Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken);

    /// <summary>A local Unix socket. The server's user is verified before anything is sent.</summary>
    public sealed record UnixSocket(string Path) : Endpoint
    {
        public override GrpcChannel OpenChannel(MembershipClientOptions options) =>
            UnixChannel.Open(Path, options.TrustedServerUsers, MaxReceiveBytes);

        private protected override async Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
            await UnixChannel.ConnectAsync(Path, options.TrustedServerUsers, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>A mutual TLS connection to a remote daemon.</summary>
    public sealed record Tls(Uri Address) : Endpoint
    {
        public override GrpcChannel OpenChannel(MembershipClientOptions options) =>
            TlsChannel.OpenWithOptions(Address, () => CreateTlsOptions(options), MaxReceiveBytes);

        public override bool RequiresTls => true;

        private protected override async Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken) =>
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

        private protected override async Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken)
        {
            var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            try
            {
                await socket.ConnectAsync(Address.DnsSafeHost, Address.Port, cancellationToken).ConfigureAwait(false);
                HalfOpenConnections.Cut(socket);
                return new NetworkStream(socket, ownsSocket: true);
            }
            catch
            {
                socket.Dispose();
                throw;
            }
        }
    }

    /// <summary>Several daemons of one cluster. Connects to the first that responds, starting with the one that responded last.</summary>
    public sealed record EndpointList(IReadOnlyList<Endpoint> All) : Endpoint
    {
        /// <summary>The placeholder host sent in requests. It is never resolved.</summary>
        private const string PlaceholderHost = "localhost";

        private int _currentIndex;

        /// <summary>
        /// Parses a comma-separated list. Returns null if the text is invalid or a single endpoint, whose path may contain commas.
        /// </summary>
        public static EndpointList? TryParse(string text)
        {
            if (!text.Contains(',')) return null;
            var all = text.Split(',', StringSplitOptions.TrimEntries)
                .Select(static part => Endpoint.TryParse(part, out var endpoint, out _) ? endpoint : null)
                .ToList();
            return all.TrueForAll(static endpoint => endpoint is not null) ? new EndpointList([.. all.OfType<Endpoint>()]) : null;
        }

        public override bool RequiresTls => All.Any(static endpoint => endpoint.RequiresTls);

        /// <summary>An older daemon refuses a request whose scheme differs from that of its connection.</summary>
        private string Scheme => All.All(static endpoint => endpoint.RequiresTls) ? Uri.UriSchemeHttps : Uri.UriSchemeHttp;

        public override GrpcChannel OpenChannel(MembershipClientOptions options) =>
            ClientChannel.Open($"{Scheme}://{PlaceholderHost}", token => ConnectAsync(options, token), MaxReceiveBytes);

        private protected override async Task<Stream> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken)
        {
            for (var failed = 0; ; failed++)
            {
                try
                {
                    return await All[_currentIndex].ConnectAsync(options, cancellationToken).ConfigureAwait(false);
                }
                catch (Exception) when (failed < All.Count - 1 && !cancellationToken.IsCancellationRequested)
                {
                    _currentIndex = (_currentIndex + 1) % All.Count;   // Only the last endpoint's error is thrown.
                }
            }
        }
    }
}
