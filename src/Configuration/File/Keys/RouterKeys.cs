using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys under <c>vrrp</c> and <c>carp</c>.</summary>
internal static class RouterKeys
{
    private static readonly ConfigurationKey[] Shared =
    [
        new("id", Number(1, 255))
        {
            Meaning = "The virtual router id or CARP's `vhid`, 1 to 255. It must be unique on the network, across both protocols.",
            IsRequired = true,
        },
        new("peers", ListOf(AnyText))
        {
            Meaning = "The addresses of the other routers, for unicast. List every node on those routers. Without it, multicast is used.",
        },
        new("preempt", Flag)
        {
            Meaning = "Take over from a master with a lower priority.",
            Default = true,
        },
        new("secret_file", AnyText)
        {
            Meaning = "A file with the password, mode 0600. VRRP version 2 uses its first 8 bytes, and version 3 has no password.",
        },
    ];

    public static readonly KeySection Vrrp = new("vrrp",
    [
        .. Shared,
        new("version", Number(2, 3))
        {
            Meaning = "Version 2 supports only IPv4.",
            DefaultText = "2, or 3 for IPv6",
        },
        new("priority", Number(1, 254))
        {
            Meaning = "The router with the highest priority is the master. No other router may have the same priority, because nodes "
                + "recognize each other by it.",
            Default = 100,
        },
        new("interval", Duration(FromMilliseconds(10), FromSeconds(255)))
        {
            Meaning = "The time between advertisements.",
            Default = FromSeconds(1),
            RangeText = "whole seconds up to 255s in version 2; multiples of 10ms up to 40950ms in version 3",
        },
        new("checksum", Choice("auto", "pseudo-header", "plain"))
        {
            Meaning = "For version 3 over IPv4: `pseudo-header` (keepalived's default) or `plain` (RFC 9568). Both are accepted. `auto` "
                + "sends the variant last heard, or else `pseudo-header`.",
            Default = "auto",
        },
    ])
    {
        Example = """{ "id": 51, "version": 3 }""",
    };

    public static readonly KeySection Carp = new("carp",
    [
        .. Shared,
        new("base", Number(0, 254))
        {
            Meaning = "The interval is `base` + `skew` / 256 seconds, and the shortest wins. It must differ from that of every other "
                + "router. `base: 0, skew: 253` beats a default ucarp.",
            Default = 1,
        },
        new("skew", Number(0, 255))
        {
            Meaning = "The interval is `base` + `skew` / 256 seconds, and the shortest wins. It must differ from that of every other "
                + "router. `base: 0, skew: 253` beats a default ucarp.",
            Default = 0,
        },
    ])
    {
        Example = """{ "id": 51 }""",
    };
}
