using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>
/// The network faults injected into the whole cluster, and their translation into rules for each node's fault-injecting transport.
/// </summary>
/// <param name="Minority">The nodes that are partitioned from all others. Empty if there is no partition.</param>
/// <param name="OneWay">
/// A one-way link failure: the first node receives nothing from the second, but the reverse direction works. Null if there is none.
/// </param>
/// <param name="Loss">The fraction of incoming packets that every node drops, 0 to 1.</param>
internal sealed record FaultPlan(IReadOnlyList<int> Minority, (int Receiver, int Sender)? OneWay, double Loss)
{
    /// <summary>A plan without faults.</summary>
    public static FaultPlan None { get; } = new([], null, 0);

    /// <summary>Whether the plan contains no faults.</summary>
    public bool IsNone => Minority.Count == 0 && OneWay is null && Loss == 0;

    /// <summary>Returns the fault rules for one node in a cluster of <paramref name="nodes"/> nodes.</summary>
    public IReadOnlyList<Fault> GetRulesForNode(int node, int nodes)
    {
        var faults = new List<Fault>();
        for (var peer = 1; peer <= nodes; peer++)
        {
            if (peer != node && Minority.Contains(peer) != Minority.Contains(node)) faults.Add(DropAll(peer, Direction.Unspecified));
        }

        if (OneWay is { } failedLink && failedLink.Receiver == node) faults.Add(DropAll(failedLink.Sender, Direction.In));
        if (Loss > 0) faults.Add(new Fault { Direction = Direction.In, Loss = Loss });
        return faults;
    }

    /// <summary>Describes the faults for display.</summary>
    public string Describe(int nodes)
    {
        var parts = new List<string>();
        if (Minority.Count > 0)
        {
            var others = Enumerable.Range(1, nodes).Except(Minority);
            parts.Add($"network partition {DemoText.FormatNodes(others)} | {DemoText.FormatNodes(Minority)}");
        }

        if (OneWay is { } failedLink) parts.Add($"n{failedLink.Receiver} cannot receive from n{failedLink.Sender}");
        if (Loss > 0) parts.Add($"{Loss:P0} packet loss on all nodes");
        return parts.Count == 0 ? "none" : string.Join(", ", parts);
    }

    private static Fault DropAll(int peer, Direction direction) => new() { Peer = (uint)peer, Direction = direction, Loss = 1 };
}
