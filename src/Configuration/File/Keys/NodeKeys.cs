using Membership.Links;
using Membership.Settings;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of a node and its fence devices, and those under <c>fencing</c>.</summary>
internal static class NodeKeys
{
    public const long VotesMax = 1_000_000;

    public static readonly KeySection FenceDevice = new("fence_device",
    [
        new("agent", AnyText)
        {
            Meaning = "The fence agent that controls the device. Agents that leave the node running are rejected, such as `fence_scsi` "
                + "and the agents for switch ports.",
            IsRequired = true,
            RangeText = "a program from the Debian packages `fence-agents` or `fence-virt`, or an absolute path",
        },
        new("cuts", Choice("power"))
        {
            Meaning = "Required for an agent that is not from those packages. With it, you confirm that nothing runs on the node once the "
                + "agent reports `off`.",
        },
        new("secret_file", AnyText)
        {
            Meaning = "The file with the device's [main secret](../guide/fencing.md#secrets), which is `password` for most agents.",
            RangeText = "a file with mode 0600",
        },
        new("secret_files", MapOf(AnyText))
        {
            Meaning = "Reads any other parameter from a file, such as `community` or `hexadecimal_kg`.",
            RangeText = "`{ PARAMETER: FILE }`; files with mode 0600",
        },
        new("off_within", Duration(FromSeconds(1), ConfigurationLimits.PowerOffTimeoutMax))
        {
            Meaning = "The [time limit](../guide/fencing.md#how-long-a-device-may-take) for powering the node off and verifying it. Too "
                + "low: fencing is recorded as failed, and both nodes of a pair can end up off. Too high: the next level, and the other "
                + "node of a pair, wait longer.",
            Default = ConfigurationLimits.PowerOffTimeoutDefault,
        },
        new("as_fallback", Flag)
        {
            Meaning = "Required for an outlet in a later level than another outlet. With it, you confirm that each of these levels cuts "
                + "[all power supplies](../guide/fencing.md#several-devices) of the node.",
            Default = false,
        },
        new("after", Choice("on", "off"))
        {
            Meaning = "Whether the node is powered on again after fencing. `off` on any device applies to the node, whichever level "
                + "fenced it.",
            Default = "on",
        },
    ])
    {
        OtherKeys = new("any other key", Scalar)
        {
            Meaning = "A parameter for the agent, such as `ip`, `plug` or `username`. Dashes and underscores in its name are equivalent. "
                + "`mbr config check` validates it against the [metadata](fence-agents.md#the-agent-interface) of the agent on this host.",
            RangeText = "see `AGENT -o metadata`",
            MayHoldSecrets = true,
        },
        Example = """{ "agent": "fence_ipmilan", "ip": "10.0.9.1" }""",
    };

    private static readonly KeySection Watchdog = new("watchdog",
    [
        new("device", AnyText)
        {
            Meaning = "The watchdog device, which resets the node when it is no longer fed. With `quorum.mode: two-node` and no witness, "
                + "it is no proof that the node is off.",
            IsRequired = true,
            RangeText = "an absolute path",
        },
        new("trusted", Flag)
        {
            Meaning = "Accept the watchdog as proof even if it is `softdog`, or if the node is a virtual machine that can be paused.",
            Default = false,
        },
    ])
    {
        Example = """{ "device": "/dev/watchdog" }""",
    };

    public static readonly KeySection Node = new("node",
    [
        new("name", NameLike(NamePattern))
        {
            Meaning = "The node name, usually its host name.",
            IsRequired = true,
            RangeText = "same form as `cluster`; unique",
        },
        new("id", Number(1, ushort.MaxValue))
        {
            Meaning = "The node id. Never change a node's id, and never give it to another node.",
            IsRequired = true,
            RangeText = "1 to 65535; unique",
        },
        new("links", ListOf(TextLike("^.+:[0-9]+$"), min: 1, max: LinkId.LinksPerNodeMax))
        {
            Meaning = "The node's address on each link. The port is used for UDP packets and for tripwires (idle TCP connections that "
                + "detect a crash). The address may be a [host name](host-names.md).",
            IsRequired = true,
            RangeText = "1 to 8 unique `address:port` values. All nodes need the same number of links, and the same IP version on each "
                + "link.",
            ScopeText = "reload, then restart the node whose address changed",
        },
        new("votes", Number(0, VotesMax))
        {
            Meaning = "The node's quorum votes.",
            Default = 1,
            RangeText = "0 to 1000000. At least one node needs a vote.",
        },
        new("fence", OneOf(Map(FenceDevice), ListOfDevices(OneOf(Map(FenceDevice), ListOfDevices(Map(FenceDevice))))))
        {
            Meaning = "The [fence devices](#fence-devices) that power this node off.",
            RangeText = "one device, or up to 8 levels of up to 8 devices",
            IsLocal = true,
        },
        new("watchdog", Map(Watchdog))
        {
            Meaning = "The [watchdog](#watchdog) that resets this node when it is isolated.",
            RangeText = "a map of `device` and `trusted`",
            IsLocal = true,
        },
        new("has", MapOf(Scalar))
        {
            Meaning = "The node's [attributes and capacities](../recipes/placement.md), such as `{ rack: a, memory: 32 }`.",
            RangeText = "up to 64 names with values of up to 256 bytes, without quotes, `$` or backslashes",
            IsLocal = true,
        },
    ])
    {
        Example = """{ "name": "n1", "id": 1, "links": ["10.0.0.1:5405"] }""",
    };

    public static readonly KeySection Fencing = new("fencing",
    [
        new("delay", Duration(Zero, ConfigurationLimits.FencingDelayMax))
        {
            Meaning = "Prevents a fence race in a two-node cluster: one node waits this long before it fences the other. With fence "
                + "devices, it is raised to the longer of the nodes' fencing times (`off_within`, summed over the levels) + `token` + "
                + "`consensus` - `link_down`. Too high: exclusive resources fail over late.",
            DefaultText = "12s",
            RangeText = "up to 1h",
            Effective = static c => c.Fencing.Delay,
        },
        new("for_locks", Flag)
        {
            Meaning = "Also fence a missing node when a client is waiting for a lock that the node holds.",
            Default = false,
            Effective = static c => c.Fencing.FencesForBlockedLocks,
        },
    ]);

    private static ValueShape ListOfDevices(ValueShape item) => ListOf(item, min: 1, max: ConfigurationLimits.FenceDevicesMax);
}
