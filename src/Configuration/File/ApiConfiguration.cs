using System.Net;
using Membership.Grpc.Tls;

namespace Membership.Configuration;

/// <summary>The <c>api</c> section of the configuration: the daemon's listeners and access rules.</summary>
/// <param name="Socket">The absolute path of the Unix socket, or null for the default.</param>
/// <param name="Tcp">The network and port for remote clients, as written in the file, or null for no TCP listener.</param>
/// <param name="PageEndpoint">The HTTP address for metrics and health checks, or null for no HTTP listener.</param>
public sealed record ApiConfiguration(string? Socket, string? Tcp, IPEndPoint? PageEndpoint)
{
    public const string DefaultSocket = "/run/membership/api.sock";

    public static readonly TimeSpan DefaultLockLeaseMax = TimeSpan.FromSeconds(60);

    /// <summary>The longest lease that a lock client may choose.</summary>
    public TimeSpan LockLeaseMax { get; init; } = DefaultLockLeaseMax;

    /// <summary>How much cluster detail the web page shows to anyone who can reach it.</summary>
    public PageDetailLevel PageDetailLevel { get; init; }

    /// <summary>Additional host names under which the web page is served, such as that of a reverse proxy.</summary>
    public IReadOnlyList<string> PageHostNames { get; init; } = [];

    /// <summary>Logins to the web page over HTTPS, or null if there are none.</summary>
    public LoginConfiguration? Login { get; init; }

    /// <summary>The certificate, key and CA files of the TCP listener.</summary>
    public required TlsFiles Tls { get; init; }

    /// <summary>Whether the TCP listener accepts TLS 1.2 as well as TLS 1.3.</summary>
    public bool AllowsTls12 { get; init; }

    /// <summary>The entries of <c>api.roles</c>, in file order.</summary>
    public required IReadOnlyList<RoleGrant> Roles { get; init; }
}

/// <summary>The <c>api.login</c> section.</summary>
/// <param name="Listen">The network and port, as written in the file.</param>
/// <param name="AllowsConfiguring">Whether root's sessions may read and change the managed configuration.</param>
/// <param name="SessionLifetime">The time from a login until its session expires.</param>
public sealed record LoginConfiguration(string Listen, bool AllowsConfiguring, TimeSpan SessionLifetime);

/// <summary>The values of <c>api.page_shows</c>: what the HTTP listener serves in addition to metrics and health checks.</summary>
public enum PageDetailLevel
{
    /// <summary>No cluster overview is served.</summary>
    Nothing,

    /// <summary>The cluster overview shows names and states.</summary>
    Names,

    /// <summary>
    /// The cluster overview also shows reason texts. They are those that the role <c>read</c> sees.
    /// </summary>
    Reasons,
}
