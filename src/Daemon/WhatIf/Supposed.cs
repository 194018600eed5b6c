using Membership.Failover;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.WhatIf;

/// <summary>What somebody supposes, sorted by whom it concerns.</summary>
/// <param name="Lost">Members that are gone.</param>
/// <param name="Back">Who comes back.</param>
/// <param name="LosesWitness">Its votes are gone.</param>
/// <param name="Words">Of operators, in their order.</param>
/// <param name="Notes">What nobody would see in the result.</param>
internal sealed record Supposed(IReadOnlySet<NodeId> Lost, IReadOnlySet<NodeId> Back, bool LosesWitness, IReadOnlyList<Operation> Words, IReadOnlyList<string> Notes)
{
    /// <summary>All nodes that are here go by it. Null: by the one that is in force.</summary>
    public Proto.SupposedFile? File { get; private init; }

    /// <summary>The lost nodes that lose power. The others are only partitioned.</summary>
    public IReadOnlySet<NodeId> WithoutPower { get; private init; } = new SortedSet<NodeId>();

    /// <summary>Reads a question.</summary>
    /// <param name="suppositions">What is supposed.</param>
    /// <param name="find">The node of a number; throws where there is none.</param>
    /// <param name="linksLeft">Links by which a node is heard when these are cut; throws where it has no such link.</param>
    /// <param name="nameOf">Names of nodes.</param>
    public static Supposed Read(IEnumerable<Proto.Supposition> suppositions, Func<uint, NodeId> find, Func<NodeId, IReadOnlyCollection<(NodeId Node, string Link)>, IReadOnlyList<string>> linksLeft, Func<NodeId, string> nameOf)
    {
        SortedSet<NodeId> lost = [], back = [];
        List<Operation> words = [];
        List<(NodeId Node, string Link)> cut = [];
        List<string> notes = [];
        var losesWitness = false;
        Proto.SupposedFile? file = null;
        foreach (var supposition in suppositions)
        {
            switch (supposition.WhatCase)
            {
                case Proto.Supposition.WhatOneofCase.Power: lost.Add(find(supposition.Power)); break;
                case Proto.Supposition.WhatOneofCase.Back: back.Add(find(supposition.Back)); break;
                case Proto.Supposition.WhatOneofCase.Witness: losesWitness = true; break;
                case Proto.Supposition.WhatOneofCase.File: file = supposition.File; break;
                case Proto.Supposition.WhatOneofCase.Standby: words.Add(new Operation.Standby(find(supposition.Standby.Node), supposition.Standby.Standby)); break;
                case Proto.Supposition.WhatOneofCase.Act: words.Add(new Operation.Act(supposition.Act.Name, (ResourceAction)supposition.Act.Action, supposition.Act.Node == 0 ? default : find(supposition.Act.Node))); break;
                case Proto.Supposition.WhatOneofCase.Cable: cut.Add((find(supposition.Cable.Node), supposition.Cable.Link)); break;
                default: break;   // of a newer client
            }
        }

        SortedSet<NodeId> withoutPower = [.. lost];
        foreach (var node in cut.Select(static each => each.Node).Distinct())
        {
            var left = linksLeft(node, cut);
            if (left.Count == 0) lost.Add(node);
            notes.Add(left.Count == 0 ? $"No link of {nameOf(node)} is left: it is cut off then." : $"{nameOf(node)} stays in the cluster: it is heard on link {string.Join(" and ", left)}{(left.Count == 1 ? ", which is the last one then" : "")}.");
        }

        return new Supposed(lost, back, losesWitness, words, notes) { File = file, WithoutPower = withoutPower };
    }
}
