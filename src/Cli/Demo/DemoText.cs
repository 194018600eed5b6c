using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>Formats nodes, counts, hashes and status lines for the demo's output.</summary>
internal static class DemoText
{
    /// <summary>Formats a list of nodes, for example "n1 n2 n3".</summary>
    public static string Nodes(IEnumerable<int> nodes) => string.Join(' ', nodes.Select(node => $"n{node}"));

    /// <summary>Formats a count with spaces as thousands separators, for example "12 345".</summary>
    public static string Count(long count) => count.ToString("N0", CultureInfo.InvariantCulture).Replace(',', ' ');

    /// <summary>Formats a resource's status, for example "web: starting on n2: an operator moved it to node n2".</summary>
    public static string Service(ResourceStatus service) =>
        $"{service.Name}: {service.State.ToString().ToLowerInvariant()}{(service.Owner == 0 ? "" : $" on n{service.Owner}")}{(service.State is ResourceState.Running || service.Reason.Length == 0 ? "" : $": {service.Reason}")}";

    /// <summary>Formats request statistics, for example "longest downtime 12 ms, 98 requests served, 0 failed, 0 split-brain responses".</summary>
    public static string Answers(AnswerCount count) =>
        $"longest downtime {count.Silence.TotalMilliseconds.ToString("0", CultureInfo.InvariantCulture)} ms, {Count(count.Answers)} requests served, {Count(count.Lost)} failed, {Count(count.Stale)} split-brain responses";

    /// <summary>Formats the first 8 hexadecimal digits of a hash.</summary>
    public static string Hash(ulong hash) => hash.ToString("x16", CultureInfo.InvariantCulture)[..8];

    /// <summary>Formats the summary that is printed when the demo ends.</summary>
    public static string Summary(ClusterPicture picture) =>
        $"{Count(picture.Order.Confirmed)} messages compared between nodes in {picture.Elapsed.TotalSeconds.ToString("0", CultureInfo.InvariantCulture)} s, " +
        (picture.Order.DifferenceCount == 0 ? "no differences in delivery order" : $"DIFFERENT delivery order: {picture.Order.Differences[0]}");

    /// <summary>Formats the line that reports whether the nodes of a partition deliver messages in the same order.</summary>
    public static string Order(ComponentOrder component, OrderBook book)
    {
        if (book.DifferenceCount > 0) return $"message order: DIFFERENT ({Count(book.DifferenceCount)} differences): {book.Differences[0]}";
        var nodes = component.Nodes.Count == 1 ? $"{Nodes(component.Nodes)} alone" : $"identical on {component.Nodes.Count} nodes ({Nodes(component.Nodes)})";
        return $"message order: {nodes}, {Count(component.Common)} messages in this view, hash {Hash(component.Hash)}";
    }
}
