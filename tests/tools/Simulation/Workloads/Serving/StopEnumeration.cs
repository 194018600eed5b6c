using Membership.Simulation.Plans;

namespace Membership.Simulation.Workloads;

/// <summary>Lists a plan of <see cref="ServingWorkload"/> for every way to stop a whole cluster, with every set of survivors.</summary>
internal static class StopEnumeration
{
    private static readonly (string Settings, int Nodes, string[] Witness)[] Clusters =
    [
        ("quorum two-node\nwait-for-all yes", 2, [""]),
        ("quorum two-node\nwait-for-all yes\nwait-for-all-timeout 3", 2, [""]),
        ("quorum witness", 2, ["", "witness-too=yes"]),
        ("quorum majority", 3, [""]),
    ];

    private static readonly string[] Variants = ["", "slow-stops yes", "uneven-disks yes"];

    /// <remarks>The service and the primary begin on node 1, so the orders put them at every position.</remarks>
    public static IEnumerable<Plan> ListPlans(ulong firstSeed) =>
        (from cluster in Clusters
         from load in (string[])["", "copies yes"]
         from proof in ServingWorkload.Proofs
         from stop in ListStops(cluster.Nodes)
         from fates in ListFates(cluster.Nodes)
         from witness in cluster.Witness
         select $"workloads serving\n{cluster.Settings}\n{load}\nproof {proof}\n- step do={stop} fates={fates} {witness}")
        .Select((text, index) => Plan.Parse($"seed {firstSeed + (ulong)index}\n{Variants[index % Variants.Length]}\n{text}\n- advice"));

    private static IEnumerable<string> ListStops(int nodes) =>
    [
        "cluster-stop",
        "blackout",
        .. from order in ListOrders("123"[..nodes])
           from pause in (string[])["", "pause=8"]
           select $"one-by-one order={order} {pause}",
    ];

    private static IEnumerable<string> ListOrders(string nodes) => nodes.Length == 1
        ? [nodes]
        : nodes.SelectMany((first, index) => ListOrders(nodes.Remove(index, 1)).Select(rest => first + rest));

    /// <summary>Some hosts boot again. The others all stay off, or all hang with their power on.</summary>
    private static IEnumerable<string> ListFates(int nodes) =>
        (from survivors in Enumerable.Range(1, (1 << nodes) - 1)
         from lost in "oh"
         select string.Concat(Enumerable.Range(0, nodes).Select(node => (survivors >> node & 1) != 0 ? 'b' : lost))).Distinct();
}
