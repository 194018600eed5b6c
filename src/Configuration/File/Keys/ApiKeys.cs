using Membership.V1;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys under <c>api</c> and <c>telemetry</c>.</summary>
internal static class ApiKeys
{
    /// <summary>The maximum number of process groups that get their own metrics. Each one adds a time series.</summary>
    public const int MonitoredGroupsMax = 64;

    public static readonly KeySection Tls = new("tls",
    [
        new("ca", AnyText)
        {
            Meaning = "The CA certificates that sign client certificates.",
            Default = "tls/ca.pem",
            RangeText = "a PEM file",
            ScopeText = "restart for a new path; new content is reloaded automatically",
            Effective = static c => c.Api.Tls.Authorities,
        },
        new("certificate", AnyText)
        {
            Meaning = "This node's certificate.",
            Default = "tls/node.pem",
            RangeText = "a PEM file",
            ScopeText = "restart for a new path; new content is reloaded automatically",
            Effective = static c => c.Api.Tls.Certificate,
        },
        new("key", AnyText)
        {
            Meaning = "The private key of this node's certificate.",
            Default = "tls/node.key",
            RangeText = "a PEM file",
            ScopeText = "restart for a new path; new content is reloaded automatically",
            Effective = static c => c.Api.Tls.Key,
        },
    ]);

    private static readonly KeySection Roles = new("roles", [.. RoleText.Grantable.Select(CreateRoleKey)]);

    private static readonly KeySection Login = new("login",
    [
        new("listen", AnyText)
        {
            Meaning = "The HTTPS listen address. Given a network, each node listens on its own address in that network.",
            IsRequired = true,
            RangeText = "a network and port (`10.0.0.0/24:7443`), or `address:port`",
            Effective = static c => c.Api.Login?.Listen ?? "none",
        },
        new("configure", Flag)
        {
            Meaning = "Lets root's sessions change the configuration. Such a session can run commands as root on all nodes.",
            Default = false,
            Effective = static c => c.Api.Login?.AllowsConfiguring,
        },
        new("session", Duration(FromSeconds(1), FromHours(24 * 7)))
        {
            Meaning = "The time from a login until its session expires.",
            Default = FromHours(8),
            Effective = static c => c.Api.Login?.SessionLifetime,
        },
    ])
    { Example = """{ "listen": "10.0.0.0/24:7443" }""" };

    public static readonly KeySection Api = new("api",
    [
        new("socket", AnyText)
        {
            Meaning = "The Unix socket for local clients.",
            Default = ApiConfiguration.DefaultSocket,
            RangeText = "an absolute path of up to 107 bytes",
            Effective = static c => c.Api.Socket ?? ApiConfiguration.DefaultSocket,
        },
        new("tcp", AnyText)
        {
            Meaning = "The listen address for [remote clients](../recipes/remote-access.md), which need certificates. Given a network, "
                + "each node listens on its own address in that network.",
            RangeText = "a network and port (`10.0.0.0/24:7801`), or `address:port`",
            Effective = static c => c.Api.Tcp ?? "none",
        },
        new("tls", Map(Tls))
        {
            Meaning = "The certificates for remote clients, and for logins to the web page.",
        },
        new("allow_tls12", Flag)
        {
            Meaning = "Also accept TLS 1.2 from remote clients, as .NET needs on macOS and Windows 10.",
            Default = false,
            Effective = static c => c.Api.AllowsTls12,
        },
        new("roles", Map(Roles))
        {
            Meaning = "The callers that have each role.",
            Scope = KeyScope.Reload,
            ScopeText = "reload, or `SIGHUP` on each node",
            IsLocal = true,
            Copy = static (from, into) => into with { Api = into.Api with { Roles = from.Api.Roles } },
        },
        new("lock_lease_max", Duration(Zero, FromHours(1)))
        {
            Meaning = "The longest [lease that a lock client may choose](locks.md#choose-a-lease). Too high: the locks of a lost host "
                + "stay blocked for that long.",
            Default = ApiConfiguration.DefaultLockLeaseMax,
            Scope = KeyScope.Reload,
            ScopeText = "reload, or `SIGHUP` on each node",
            Effective = static c => c.Api.LockLeaseMax,
            IsLocal = true,
            Copy = static (from, into) => into with { Api = into.Api with { LockLeaseMax = from.Api.LockLeaseMax } },
        },
        new("page", AnyText)
        {
            Meaning = "The HTTP listen address for [metrics and health checks](metrics.md). Use a loopback address unless a management "
                + "network protects it.",
            RangeText = "`address:port`",
            Effective = static c => c.Api.PageEndpoint?.ToString() ?? "none",
        },
        new("page_shows", Choice("nothing", "names", "reasons"))
        {
            Meaning = "What the [web page](../recipes/web-page.md#without-a-login) at `/` shows: nothing, names and states, or all "
                + "messages as well.",
            Default = "nothing",
            Effective = static c => c.Api.PageDetailLevel,
        },
        new("login", Map(Login))
        {
            Meaning = "Enables [logins to the web page](../recipes/web-page.md#log-in) over HTTPS.",
            Scope = KeyScope.Reload,
            IsLocal = true,
            Copy = static (from, into) => into with { Api = into.Api with { Login = from.Api.Login } },
        },
        new("page_hosts", Names)
        {
            Meaning = "Additional host names under which the web page is served, such as that of a [reverse "
                + "proxy](../recipes/web-page.md#behind-a-reverse-proxy). IP addresses, `localhost`, node names and the host's own name "
                + "always work.",
            RangeText = "a host name or a list, without scheme, port or wildcard",
            Effective = static c => Join(c.Api.PageHostNames, ","),
        },
    ]);

    public static readonly KeySection Telemetry = new("telemetry",
    [
        new("otlp", AnyText)
        {
            Meaning = "The OpenTelemetry collector that receives metrics and traces. Overrides `OTEL_EXPORTER_OTLP_ENDPOINT`.",
            RangeText = "an `http://` or `https://` URL without credentials",
            Effective = static c => c.Telemetry.Otlp?.ToString() ?? "none",
        },
        new("protocol", Choice("grpc", "http"))
        {
            Meaning = "The protocol that the collector's port expects.",
            DefaultText = "`http` for port 4318, otherwise `grpc`",
            Effective = static c => c.Telemetry.Protocol,
        },
        new("interval", Duration(FromSeconds(1), FromHours(1)))
        {
            Meaning = "The export interval. Too low: more traffic. Too high: coarse graphs.",
            Default = TelemetryConfiguration.Default.Interval,
            Effective = static c => c.Telemetry.Interval,
        },
        new("traces", Flag)
        {
            Meaning = "Export [traces](metrics.md#traces) as well as metrics.",
            Default = true,
            Effective = static c => c.Telemetry.Traces,
        },
        new("groups", ListOf(AnyName, max: MonitoredGroupsMax))
        {
            Meaning = "The process groups whose members are counted under the group's name. Each adds a time series.",
            RangeText = "up to 64 group names",
            Effective = static c => Join(c.Telemetry.Groups, ","),
        },
    ]);

    private static ConfigurationKey CreateRoleKey(Role role) => new(RoleText.Format(role), ListOf(AnyText))
    {
        Meaning = "The callers that have this [role](../recipes/remote-access.md). List each caller under only one role.",
        RangeText = "a list of `user:NAME`, `group:NAME`, `cert:NAME` or `others`",
        Effective = c => Join(c.Api.Roles.Where(grant => grant.Role == role).Select(static grant => Printable.Escape(grant.Text)), ", "),
    };
}
