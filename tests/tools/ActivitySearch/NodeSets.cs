using Membership.Links;

namespace Membership.ActivitySearch;

/// <summary>Sets of up to three node indexes, as bit masks.</summary>
internal static class NodeSets
{
    private static readonly int[][] Members = [[], [0], [1], [0, 1], [2], [0, 2], [1, 2], [0, 1, 2]];

    public static int[] Enumerate(int set) => Members[set];

    public static bool Has(this int set, int node) => (set >> node & 1) != 0;

    public static NodeId Id(int node) => new((ushort)(node + 1));

    public static NodeId[] Ids(int set) => Array.ConvertAll(Members[set], Id);
}
