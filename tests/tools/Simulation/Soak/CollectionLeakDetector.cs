using System.Collections;
using System.Reflection;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>
/// Detects leaks: collections in a node that keep growing while a fault lasts. Walks the node's fields by reflection, so new fields are
/// covered automatically.
/// </summary>
internal sealed class CollectionLeakDetector
{
    /// <summary>
    /// A collection counts as a leak if it grew at this many consecutive checks and has at least <see cref="MinItemCountForLeak"/> items.
    /// </summary>
    private const int ConsecutiveIncreasesMax = 7;

    private const int MinItemCountForLeak = 50;

    /// <summary>
    /// Fields that are exempt because they have their own limit, which takes days to reach: 2 MiB of decisions, 256 ended sessions and one
    /// window of frames.
    /// </summary>
    private static readonly string[] ExemptFields = ["DecisionLog._views", "LinkLayer._endedSessions", "FramePool._free"];

    private Dictionary<(int Node, int Generation, string Field), (int Count, int Rises)> _sizes = [];

    /// <summary>The total number of items in the collections of the largest node at the last check.</summary>
    public int LargestNodeItemCount { get; private set; }

    /// <summary>Measures all running nodes.</summary>
    public void Check(SimulatedCluster world) =>
        Check(
            from host in world.Hosts
            let node = host.Node
            where node is not null
            select (host.NodeIndex, host.DaemonGeneration, (object)node));

    /// <summary>Measures these objects, and compares each with the earlier sizes recorded for the same position and generation.</summary>
    public void Check(IEnumerable<(int Position, int Generation, object Root)> nodes)
    {
        Dictionary<(int, int, string), (int, int)> sizes = [];
        LargestNodeItemCount = 0;
        foreach (var (position, generation, root) in nodes)
        {
            var counts = CountItemsByField(root);
            LargestNodeItemCount = Math.Max(LargestNodeItemCount, counts.Values.Sum());
            foreach (var (field, count) in counts)
            {
                var before = _sizes.GetValueOrDefault((position, generation, field));
                var rises = count > before.Count ? before.Rises + 1 : 0;
                if (rises >= ConsecutiveIncreasesMax && count >= MinItemCountForLeak)
                    throw new InvariantViolationException("growth",
                        $"{field} of node {position + 1} has grown at {rises} checks in a row, to {count} items");
                sizes[(position, generation, field)] = (count, rises);
            }
        }

        _sizes = sizes;
    }

    /// <summary>Counts the collection items reachable from an object, grouped by the field that holds the collection.</summary>
    private static Dictionary<string, int> CountItemsByField(object root)
    {
        Dictionary<string, int> counts = [];
        HashSet<object> seen = new(ReferenceEqualityComparer.Instance);
        Stack<(object Value, string Field)> pending = new([(root, "")]);
        while (pending.TryPop(out var next))
        {
            var type = next.Value.GetType();
            if (type.IsPrimitive || next.Value is string or Delegate or SimulatedHost or SimulatedCluster
                || ExemptFields.Contains(next.Field)
                || !seen.Add(next.Value)) continue;
            if (next.Value is IEnumerable items && !IsProjectType(type))
            {
                if (type.IsArray && type.GetElementType() is { IsValueType: true }) continue;   // buffers and tables of a fixed size
                var all = items.Cast<object?>().OfType<object>().ToList();
                counts[next.Field] = counts.GetValueOrDefault(next.Field) + all.Count;
                foreach (var item in all) pending.Push((item, $"{next.Field}[]"));
            }
            else if (IsProjectType(type) || type.IsValueType)
            {
                foreach (var field in Fields(type))
                {
                    if (field.GetValue(next.Value) is { } value)
                        pending.Push((value, IsProjectType(type) ? $"{type.Name}.{field.Name}" : next.Field));
                }
            }
        }

        return counts;
    }

    private static bool IsProjectType(Type type) =>
        !type.IsArray && type.Namespace?.StartsWith("Membership.", StringComparison.Ordinal) == true;

    private static IEnumerable<FieldInfo> Fields(Type? type) => type is null
        ? []
        : type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly)
            .Concat(Fields(type.BaseType));
}
