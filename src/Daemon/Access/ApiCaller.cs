using System.Globalization;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Membership.Grpc.Server;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;

namespace Membership.Daemon.Access;

/// <summary>
/// The identity of an API caller, as verified by the kernel or by a certificate authority. An identity claimed by the caller is never used.
/// </summary>
internal abstract record ApiCaller
{
    private static readonly ConditionalWeakTable<X509Certificate2, Certificate> CallersByCertificate = [];

    private ApiCaller()
    {
    }

    /// <summary>The caller's name in logs and errors. Safe to print on a terminal.</summary>
    public abstract string Identity { get; }

    /// <summary>A local process that connected through the Unix socket.</summary>
    public sealed record Process(UnixPeer Peer, IReadOnlyList<uint> Groups) : ApiCaller
    {
        public override string Identity => string.Create(CultureInfo.InvariantCulture, $"uid:{Peer.UserId} pid:{Peer.ProcessId}");
    }

    /// <summary>A client with a certificate issued by one of the configured certificate authorities.</summary>
    public sealed record Certificate(IReadOnlyList<string> Names) : ApiCaller
    {
        public override string Identity =>
            Names.Count == 0 ? "cert: (without a name)" : $"cert:{Printable.Escape(Names[0], MaxNameLength)}";
    }

    /// <summary>A caller with neither Unix peer credentials nor a client certificate.</summary>
    public sealed record Anonymous : ApiCaller
    {
        public override string Identity => "unknown";
    }

    private const int MaxNameLength = 200;

    /// <summary>Identifies the caller of a gRPC call.</summary>
    public static ApiCaller From(ServerCallContext context)
    {
        if (context.GetUnixPeer() is { } peer) return new Process(peer, context.GetUnixGroups());
        if (context.GetClientCertificate() is { } certificate)
            return CallersByCertificate.GetValue(certificate, static found => new Certificate(CertificateNames.Of(found)));
        return new Anonymous();
    }
}
