using System.Net;
using Membership.Configuration;
using Membership.V1;

namespace Membership.Daemon.Web;

/// <summary>Derives from <c>api.login.listen</c> where each node serves the web page.</summary>
/// <param name="getApi">Returns the <c>api</c> section of the latest valid file.</param>
internal sealed class LoginAddresses(CurrentConfiguration current, NodeConfiguration self, Func<ApiConfiguration> getApi)
{
    public LoginListener GetListener(LoginConfiguration settings)
    {
        var (endpoint, network) = Resolve(settings, self);
        var tls = getApi().Tls;
        return new LoginListener { Endpoint = $"{endpoint}", Network = $"{network}", CertificateFile = tls.Certificate, KeyFile = tls.Key };
    }

    public IEnumerable<string> ListHostNames() =>
        getApi().PageHostNames.Concat(current.Value.Nodes.Select(static node => node.Name)).Append(Dns.GetHostName()).Append("localhost");

    /// <summary>Lists the page of each node, under the node's name if its address is unknown.</summary>
    public IEnumerable<LoginNode> ListNodes(LoginConfiguration settings) =>
        current.Value.Nodes.Append(self).DistinctBy(static node => node.Id)
            .Select(node => new LoginNode { Name = node.Name, Url = GetUrl(settings, node) });

    /// <summary>Returns the address of this node's page with logins, or else of its read-only page if other hosts can reach that.</summary>
    public string? FindOwnPage() => getApi() switch
    {
        { Login: { } login } => GetUrl(login, self),
        { PageDetailLevel: not PageDetailLevel.Nothing, PageEndpoint: { Address: var address } at } when !IPAddress.IsLoopback(address) =>
            address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any) ? $"http://{self.Name}:{at.Port}/" : $"http://{at}/",
        _ => null,
    };

    private string GetUrl(LoginConfiguration settings, NodeConfiguration node)
    {
        var (endpoint, network) = Resolve(settings, node);
        var isWildcard = endpoint.Address.Equals(IPAddress.Any) || endpoint.Address.Equals(IPAddress.IPv6Any);
        var links = current.ResolvedNames.GetAddresses(node);
        var address = !isWildcard ? endpoint.Address
            : network is null ? links.FirstOrDefault(each => each.AddressFamily == endpoint.AddressFamily)
            : null;
        return $"https://{(address is null ? $"{node.Name}:{endpoint.Port}" : $"{new IPEndPoint(address, endpoint.Port)}")}/";
    }

    private (IPEndPoint At, IPNetwork? Awaited) Resolve(LoginConfiguration settings, NodeConfiguration node)
    {
        var linked = TcpListenAddress.Resolve(settings.Listen, current.ResolvedNames.GetAddresses(node), []);
        return linked.Awaited is null || node.Id != self.Id
            ? linked
            : TcpListenAddress.Resolve(settings.Listen, [], TcpListenAddress.GetHostAddresses());
    }
}
