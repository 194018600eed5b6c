using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>Formats nodes, counts, hashes and status lines for the demo's output.</summary>
internal static class DemoText
{
    /// <summary>Formats a list of nodes, for example "n1 n2 n3".</summary>
    public static string FormatNodes(IEnumerable<int> nodes) => string.Join(' ', nodes.Select(node => $"n{node}"));

    /// <summary>Formats a count with spaces as thousands separators, for example "12 345".</summary>
    public static string FormatCount(long count) => count.ToString("N0", CultureInfo.InvariantCulture).Replace(',', ' ');

    /// <summary>Formats a resource's status, for example "web: starting on n2: an operator moved it to node n2".</summary>
    public static string FormatService(ResourceStatus service) =>
        $"{service.Name}: {service.State.ToString().ToLowerInvariant()}{(service.Owner == 0 ? "" : $" on n{service.Owner}")}{(service.State is ResourceState.Running || service.Reason.Length == 0 ? "" : $": {service.Reason}")}";

    /// <summary>
    /// Formats request statistics, for example "longest downtime 12 ms, 98 requests served, 0 failed, 0 split-brain responses".
    /// </summary>
    public static string FormatRequestStatistics(RequestStatistics count) =>
        $"longest downtime {count.LongestDowntime.TotalMilliseconds.ToString("0", CultureInfo.InvariantCulture)} ms, "
        + $"{FormatCount(count.Succeeded)} requests served, {FormatCount(count.Failed)} failed, {FormatCount(count.SplitBrainResponses)} "
        + $"split-brain responses";

    /// <summary>Formats the first 8 hexadecimal digits of a hash.</summary>
    public static string FormatHash(ulong hash) => hash.ToString("x16", CultureInfo.InvariantCulture)[..8];

    /// <summary>Formats the summary that is printed when the demo ends.</summary>
    public static string FormatSummary(DemoClusterState state) =>
        $"{FormatCount(state.OrderVerifier.ConfirmedMessageCount)} messages compared between nodes in "
        + $"{state.Elapsed.TotalSeconds.ToString("0", CultureInfo.InvariantCulture)} s, " +
        (state.OrderVerifier.DifferenceCount == 0
            ? "no differences in delivery order"
            : $"DIFFERENT delivery order: {state.OrderVerifier.Differences[0]}");

    /// <summary>Formats the line that reports whether the nodes of a partition deliver messages in the same order.</summary>
    public static string FormatOrder(PartitionOrderStatus partition, DeliveryOrderVerifier verifier)
    {
        if (verifier.DifferenceCount > 0)
            return $"message order: DIFFERENT ({FormatCount(verifier.DifferenceCount)} differences): {verifier.Differences[0]}";
        var nodes = partition.Nodes.Count == 1
            ? $"{FormatNodes(partition.Nodes)} alone"
            : $"identical on {partition.Nodes.Count} nodes ({FormatNodes(partition.Nodes)})";
        return $"message order: {nodes}, {FormatCount(partition.CommonMessages)} messages in this view, hash {FormatHash(partition.Hash)}";
    }
}
