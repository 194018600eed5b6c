using System.Text;
using Membership.Grpc.Tls;
using Membership.V1;

namespace Membership.Configuration;

/// <content>Parses the <c>api</c> section: the daemon's listeners and the roles of its callers.</content>
public sealed partial class ConfigurationReader
{
    private const string GrantSyntax = "user:NAME, group:NAME, cert:NAME or others";

    private static string? ReadSocket(YamlMapBinder map)
    {
        var socket = map.ReadString("socket", "an absolute path", "Example: /run/membership/api.sock.");
        if (socket is not null && !Path.IsPathRooted(socket))
            map.AddError("socket", $"is {Printable.Quote(socket)}, but must be an absolute path. Example: /run/membership/api.sock.");
        else if (socket is not null && Encoding.UTF8.GetByteCount(socket) > SocketPathBytesMax)
            map.AddError(
                "socket",
                $"is {Encoding.UTF8.GetByteCount(socket)} bytes long, above the system limit of {SocketPathBytesMax}. "
                + $"Choose a shorter path.");
        return socket;
    }

    private static string? ReadTcp(YamlMapBinder map)
    {
        var tcp = map.ReadString("tcp", "a network and port", "Example: 10.0.0.0/24:7801.");
        if (tcp is not null && !TcpListenAddress.IsValid(tcp))
            map.AddError("tcp", $"is {Printable.Quote(tcp)}, but must be an address or network with a port. Example: 10.0.0.0/24:7801.");
        if (tcp is null && map.Find("tls") is not null && map.Find("login") is null)
            map.AddWarning(WarningKind.NoEffect, "tls", "has no effect without api.tcp: local clients use the Unix socket.");
        return tcp;
    }

    private static LoginConfiguration? ReadLogin(YamlMapBinder api)
    {
        const string Example = "Example: login: { listen: \"10.0.0.0/24:7443\" }.";
        if (api.ReadSection("login", Example) is not { } map) return null;
        var listen = map.Require("listen", Example) is null ? null : map.ReadString("listen", "a network and port", Example);
        if (listen is not null && !TcpListenAddress.IsValid(listen))
            map.AddError("listen", $"is {Printable.Quote(listen)}, but must be an address or network with a port. {Example}");
        return new LoginConfiguration(listen ?? "", map.ReadFlag("configure"), map.ReadDuration("session"));
    }

    private List<string> ReadPageHosts(YamlMapBinder map)
    {
        const string Remedy = "Use a plain host name such as cluster.example.com, without a scheme, port, path or wildcard.";
        List<string> hosts = [];
        foreach (var (host, at, path) in map.ReadStringOrStrings("page_hosts", "a host name", Remedy))
        {
            // Browsers send international names in their ASCII form (xn--).
            if (Ascii.IsValid(host) && Uri.CheckHostName(host) != UriHostNameType.Unknown) hosts.Add(host);
            else _errors.Add(at, path, $"is {Printable.Quote(host)}, but must be a host name. {Remedy}");
        }
        return hosts;
    }

    private TlsFiles ReadTls(YamlMapBinder? api)
    {
        var map = api?.ReadSection("tls", "Example: tls: { ca: tls/ca.pem, certificate: tls/node.pem, key: tls/node.key }.")
            ?? new YamlMapBinder(new YamlMap([], 0, 0), "api.tls", _errors, ApiKeys.Tls);
        return new TlsFiles { Authorities = File("ca"), Certificate = File("certificate"), Key = File("key") };

        string File(string key) => map.ReadFilePath(key, _directory, $"Example: {map.GetDefaultText(key)}.", "the name of a PEM file")
            ?? Path.GetFullPath(map.GetDefaultText(key), _directory);
    }

    private List<RoleGrant> ReadRoles(YamlMapBinder api, bool hasTcp)
    {
        List<RoleGrant> grants = [];
        if (api.ReadSection("roles", "Example: roles: { read: [others], operate: [\"group:ops\"] }.") is not { } map) return grants;
        foreach (var role in RoleText.Grantable)
        {
            var roleName = RoleText.Format(role);
            foreach (var (text, at, path) in map.ReadStrings(
                roleName, $"Use a list of {GrantSyntax}.", GrantSyntax, "Example: user:alice."))
                AddRoleGrant(grants, role, text, at, path);
        }
        if (grants.Find(grant => grant.Kind == GranteeKind.Others && grant.Role > Role.App) is { } broadGrant)
            map.AddWarning(
                WarningKind.OpenRole, RoleText.Format(broadGrant.Role),
                $"includes others, so every local user may change the cluster. List specific users or groups instead.");
        if (!hasTcp && grants.Find(grant => grant.Kind == GranteeKind.Certificate) is { } unusedGrant)
            map.AddWarning(
                WarningKind.NoEffect, RoleText.Format(unusedGrant.Role),
                $"lists {Printable.Escape(unusedGrant.Text)}, which has no effect without api.tcp, because the Unix socket does not use "
                + $"certificates.");
        return grants;
    }

    private void AddRoleGrant(List<RoleGrant> grants, Role role, string text, YamlNode at, string path)
    {
        if (RoleGrant.Parse(role, text, path) is not { } grant)
            _errors.Add(at, path, $"is {Printable.Quote(text)}, but must be {GrantSyntax}. Example: user:alice.");
        else if (grants.Find(each => each.Text == grant.Text) is { } before)
            _errors.Add(
                at, path,
                $"is {Printable.Quote(text)}, which {before.Path} already lists. "
                + $"Each role includes the lower roles, so keep only the highest.");
        else grants.Add(grant);
    }
}
