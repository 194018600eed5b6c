using System.Net;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Configuration;

/// <summary>Where clients reach the daemon.</summary>
/// <param name="Socket">Unix socket, absolute; null = the daemon's default.</param>
/// <param name="Tcp">Network and port for remote clients, as written; null = none.</param>
/// <param name="Page">Address of the HTTP page with metrics and health; null = none.</param>
internal sealed record ApiConfiguration(string? Socket, string? Tcp, IPEndPoint? Page)
{
    /// <summary>What whoever reaches the page may see of the cluster.</summary>
    public PageShows PageShows { get; init; }

    /// <summary>Further host names under which the page is served, such as that of a reverse proxy.</summary>
    public IReadOnlyList<string> PageHosts { get; init; } = [];

    /// <summary>Certificate, key and authorities of the TCP listener.</summary>
    public required TlsFiles Tls { get; init; }

    /// <summary>Who has which role, in the order of the file.</summary>
    public required IReadOnlyList<RoleGrant> Roles { get; init; }
}

/// <summary>What the page shows beside metrics and health.</summary>
internal enum PageShows
{
    /// <summary>No picture of the cluster.</summary>
    Nothing,

    /// <summary>Names and states.</summary>
    Names,

    /// <summary>All sentences too; some quote the last line of a program, which may hold a secret.</summary>
    Reasons,
}
