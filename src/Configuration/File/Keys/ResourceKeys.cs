using Membership.Failover;
using Membership.ResourceTypes;
using Membership.Settings;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys that every resource has.</summary>
internal static class ResourceKeys
{
    public static readonly KeySection Common = new("resource",
    [
        new("name", NameLike("^[A-Za-z0-9._-]{1,64}$"))
        {
            Meaning = "The resource name.",
            IsRequired = true,
            RangeText = "1 to 64 letters, digits, `.`, `-` or `_`; unique",
        },
        new("type", Choice([.. ResourceDescriptor.All.Select(static type => type.Name)]))
        {
            Meaning = "The resource type.",
            IsRequired = true,
            RangeText = "one of the resource types",
        },
        new("prefer", Names)
        {
            Meaning = "The preferred nodes, most preferred first. They must be within `only`.",
            RangeText = "a node or a list, by name or id",
        },
        new("only", OneOf(Names, MapOf(OneOf(Scalar, ListOf(Scalar)))))
        {
            Meaning = "The nodes on which the resource may run, or the [attributes](../recipes/placement.md#node-attributes) that they "
                + "must have.",
            DefaultText = "all nodes",
            RangeText = "a node or a list, by name or id; or a map, such as `{ rack: [a, b] }`",
        },
        new("needs", MapOf(Number(0, uint.MaxValue)))
        {
            Meaning = "The [capacity](../recipes/placement.md#capacity) that the resource uses, such as `{ memory: 12 }`.",
            RangeText = "up to 8 attributes of `has`, each with a whole number",
        },
        new("copies", OneOf(Constant("all"), ListOf(AnyName, min: 1)))
        {
            Meaning = "Makes the resource a [clone](../recipes/placement.md#clones), which runs once on each of these nodes. For a "
                + "[resource with roles](replicated-data.md), these nodes have a copy, and the keys about placement apply to the primary.",
            RangeText = "`all`, or a list of nodes",
        },
        new("with_secondary", AnyName)
        {
            Meaning = "Run with a [readable secondary](../recipes/postgresql.md#connect) of that database, or else with its primary.",
            RangeText = "a `postgresql` resource",
        },
        new("with_copy", Names)
        {
            Meaning = "Run on a node where a copy of those clones runs, start after it, and stop before it.",
            RangeText = "a clone or a list",
        },
        new("with", AnyName)
        {
            Meaning = "Colocation and ordering: run on the same node as that resource, start after it, and stop before it.",
            RangeText = "one resource",
        },
        new("same_node_as", AnyName)
        {
            Meaning = "Colocation alone: [share a node](resources.md#address-sets) with that virtual IP, without depending on it.",
            RangeText = "one `ip` resource",
        },
        new("critical", Flag)
        {
            Meaning = "With `false`, a resource that runs `with` another [fails alone](resources.md#restarts-and-retries): its failures "
                + "never move the group.",
            Default = true,
        },
        new("after", Names)
        {
            Meaning = "Ordering: start only while those resources are running, on any node. One copy of a clone is enough.",
            RangeText = "a resource or a list",
        },
        new("apart_from", Names)
        {
            Meaning = "Anti-colocation: never run on the same node as those resources. If too few nodes are left, the resource that comes "
                + "first in the file runs. The other one stops, even if it was there first.",
            RangeText = "a resource or a list",
        },
        new("failback", TextLike("^(never|always|after .+)$"))
        {
            Meaning = "When the resource moves back to a preferred node: never, immediately, or after that node has been a member for the "
                + "given time.",
            Default = "never",
            RangeText = "`never`, `always`, or `after DURATION` (1s to 24h)",
        },
        new("restarts", Number(0, 1000))
        {
            Meaning = "How often a failed resource is restarted on one node before it moves to another. Without this key, "
                + "a virtual IP that fails its health check moves at once, or after one restart if it runs `with` another resource.",
            Default = ResourceSpec.RestartsDefault,
        },
        new("stop_timeout", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The time limit for a stop. The resource is then killed; a consumer is no longer waited for. Too low: it is killed "
                + "while it cleans up. Too high: a move takes long.",
            Default = ResourceSpec.StopTimeoutDefault,
            DefaultText = "60s; for `ocf`, what the agent advises; for `systemd`, the unit's own if that is longer, "
                + "unless it fails its health check",
        },
        new("probes", ListOf(OneOf(AnyText, Map(ProbeReader.Keys)), max: ConfigurationLimits.HealthCommandsMax))
        {
            Meaning = "Commands that every node runs every 2 s, such as `\"/usr/bin/ping -c 1 10.0.0.254\"`. The resource runs on the "
                + "node where the most succeed. A difference counts once it has lasted 5 s. Nothing moves if the same probes fail on all "
                + "nodes. A map gives a probe its own schedule and weight.",
            RangeText = "up to 16 commands with absolute paths, run without a shell",
            MayHoldSecrets = true,
        },
        new("probe_tolerance", Number(0, ProbeReader.WeightMax))
        {
            Meaning = "A node may run the resource while the weights of its failing `probes` exceed those of the best node by no more than "
                + "this.",
            Default = 0,
        },
        new("exclusive", Flag)
        {
            Meaning = "The resource must never run on two nodes at once, like a database on a shared disk. Its failover waits for "
                + "[fencing](#fencing).",
            DefaultText = "`true` for `drbd`, for `mount` and `ocf` unless they are plain clones, for `postgresql` in two-node mode, "
                + "and for [a service whose nodes can all be fenced](resources.md#which-resources-are-exclusive); otherwise `false`",
        },
        new("freeze", Flag)
        {
            Meaning = "Whether the resource may be [frozen](../guide/failures.md) while its node has no lease. With `false` it is killed "
                + "instead.",
            Default = true,
        },
        new("grace", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "The resource [keeps running](../guide/failures.md#what-a-node-does-without-its-lease) this long without a lease, "
                + "and is then killed. The failover of its group takes 1.2 times this much longer.",
            DefaultText = "none: it is frozen or killed at once",
        },
        new("on_stop_failure", Choice("fence", "block"))
        {
            Meaning = "The action when the resource has not stopped after `stop_timeout`, like a disk that cannot be unmounted. `fence` "
                + "powers the node off, provided that another node can take over. `block` waits for an operator.",
            DefaultText = "`fence` if `exclusive`, otherwise `block`",
        },
        new("split", Choice("serve-both"))
        {
            Meaning = "With `quorum.mode: two-node`, accept split brain: [both nodes run the "
                + "resource](../guide/quorum.md#two-nodes-without-a-witness) during a network partition. Conflicts with `exclusive`.",
        },
    ]);

    /// <summary>The further keys of each resource type.</summary>
    public static readonly IReadOnlyList<KeySection> Types = [.. RegisteredReaders.Create().Select(static reader => reader.Keys)];
}
