using System.Globalization;

namespace Membership.Bench.State;

/// <summary>Prints the results as one Markdown table.</summary>
internal static class ResultTable
{
    private const int Systems = 3;

    public static void PrintHeader() => Console.WriteLine("""
        | measurement | Membership | etcd | Redis | Membership : etcd | Membership : Redis |
        | --- | --- | --- | --- | --- | --- |
        """);

    /// <param name="results">The result of Membership, and those of the peers that were measured, in the order of the header.</param>
    public static void PrintRow(string measurement, params double[] results)
    {
        var all = Enumerable.Range(0, Systems).Select(index => index < results.Length ? results[index] : (double?)null).ToList();
        var cells = all.Concat(all.Skip(1).Select(peer => results[0] / peer))
            .Select(static figure => figure?.ToString(figure >= 100 ? "0" : "0.000", CultureInfo.InvariantCulture));
        Console.WriteLine($"| {measurement} | {string.Join(" | ", cells)} |");
    }
}
