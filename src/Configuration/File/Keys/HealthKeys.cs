using Membership.ResourceTypes;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of the health checks of resources and of a balancer's servers.</summary>
internal static class HealthKeys
{
    private static readonly ConfigurationKey[] Shared =
    [
        new("every", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time from the start of one check to the start of the next. Checks never overlap.",
            Default = FromMilliseconds(HealthSettings.DefaultEveryMs),
        },
        new("timeout", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time limit for one check, including the name lookup and the connection.",
            DefaultText = "the value of `every`",
        },
        new("fall", Number(1, 100))
        {
            Meaning = "The number of failed checks in a row that count as a failure.",
            Default = HealthSettings.DefaultFall,
        },
        new("rise", Number(1, 100))
        {
            Meaning = "The number of passed checks in a row that count as healthy.",
            Default = 1,
        },
        new("status", Names)
        {
            Meaning = "The accepted status codes.",
            Default = "2xx",
        },
        new("host", AnyText)
        {
            Meaning = "The name in the Host header, and the name that the certificate must have.",
            DefaultText = "the host in the URL",
        },
        new("ca_file", AnyText)
        {
            Meaning = "A PEM file with the trusted CA certificates, or with the server's self-signed certificate.",
            DefaultText = "the system's CA certificates",
        },
        new("verify", Flag)
        {
            Meaning = "`false` accepts any certificate.",
            Default = true,
        },
        new("user", AnyName)
        {
            Meaning = "The account that runs the command.",
            DefaultText = "that of the resource, otherwise root",
        },
        new("group", AnyName)
        {
            Meaning = "The primary group of the command.",
        },
    ];

    public static readonly KeySection Resource = new("health",
    [
        new("http", AnyText)
        {
            Meaning = "A URL whose GET request must return an accepted status code.",
            MayHoldSecrets = true,
        },
        new("https", AnyText)
        {
            Meaning = "Like `http`, over TLS.",
            MayHoldSecrets = true,
        },
        new("tcp", AnyText)
        {
            Meaning = "A `HOST:PORT` that must accept a connection.",
        },
        new("command", Command)
        {
            Meaning = "A program and its arguments. Exit code 0 means healthy.",
            MayHoldSecrets = true,
        },
        .. Shared,
        new("kill_after", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time limit for stopping a resource whose last check timed out, if it is below `stop_timeout`. The resource is "
                + "then killed.",
            DefaultText = "5s; no limit of its own if the resource is `exclusive`, is of type `mount` or `ocf`, or sets `stop_timeout`",
        },
    ])
    {
        Example = """{ "https": "https://127.0.0.1/" }""",
    };

    public static readonly KeySection Server = new("server_health",
    [
        new("http", AnyText)
        {
            Meaning = "A path whose GET request must return an accepted status code.",
            MayHoldSecrets = true,
        },
        new("https", AnyText)
        {
            Meaning = "Like `http`, over TLS.",
            MayHoldSecrets = true,
        },
        new("tcp", OneOf(Constant(true), Number(1, ushort.MaxValue)))
        {
            Meaning = "A port, or `true` for the server's `port` or else the first of `ports`.",
        },
        new("dns", AnyText)
        {
            Meaning = "A domain name. The server must answer a query for it over UDP without an error.",
        },
        new("smtp", OneOf(Constant(true), AnyText))
        {
            Meaning = "The server must greet and accept `HELO` with this name, or with the node's host name for `true`.",
        },
        new("command", Command)
        {
            Meaning = "The program finds the server in the variables `MEMBERSHIP_SERVER` and `MEMBERSHIP_PORT`.",
            MayHoldSecrets = true,
        },
        .. Shared,
        new("address", AnyText)
        {
            Meaning = "Connect to this IP address instead of the server.",
        },
        new("port", Port)
        {
            Meaning = "The port for `http`, `https`, `dns` and `smtp`.",
        },
        new("record", Choice([.. DnsQuestion.RecordTypes.Keys]))
        {
            Meaning = "The record type that `dns` asks for.",
            Default = "SOA",
        },
        new("expect", Scalar)
        {
            Meaning = "A text that the first 64 KiB of the body must contain. The request then uses HTTP/1.0. With `dns`, an IP address "
                + "that the answer must contain.",
        },
    ])
    {
        Example = """{ "https": "/ready" }""",
    };
}
