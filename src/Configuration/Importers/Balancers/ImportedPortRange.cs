namespace Membership.Import.Balancers;

/// <summary>An inclusive range of ports.</summary>
internal readonly record struct ImportedPortRange(int First, int Last)
{
    /// <summary>Returns the fewest ranges that contain exactly the given ports, in ascending order.</summary>
    public static List<ImportedPortRange> Combine(IEnumerable<int> ports)
    {
        List<ImportedPortRange> ranges = [];
        foreach (var port in ports.Distinct().Order())
            if (ranges is [.., var last] && last.Last == port - 1) ranges[^1] = last with { Last = port };
            else ranges.Add(new ImportedPortRange(port, port));
        return ranges;
    }

    /// <summary>Returns the parts of this range that none of the other ranges contains.</summary>
    public IEnumerable<ImportedPortRange> Except(IEnumerable<ImportedPortRange> others)
    {
        var next = First;
        foreach (var other in others.OrderBy(static other => other.First))
        {
            if (other.First > next && next <= Last) yield return new ImportedPortRange(next, Math.Min(other.First - 1, Last));
            next = Math.Max(next, other.Last + 1);
        }
        if (next <= Last) yield return new ImportedPortRange(next, Last);
    }

    /// <summary>Formats the range as an entry of <c>ports</c>.</summary>
    public override string ToString() => First == Last ? $"{First}" : $"{First}-{Last}";
}
