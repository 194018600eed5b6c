using Membership.Settings;
using Membership.V1;

namespace Membership.Configuration;

/// <summary>Decides which configuration holds. Pure: it uses no file, clock or task.</summary>
public static class ConfigurationResolver
{
    /// <param name="facts">What the daemon knows now.</param>
    /// <param name="previous">The state that the daemon runs with, or null at its start.</param>
    public static ConfigurationState Resolve(ConfigurationFacts facts, ConfigurationState? previous)
    {
        var state = previous is null ? new ConfigurationState(facts, ResolveAtStart(facts)) : ResolveWhileRunning(facts, previous);
        return facts.Disk is { } disk ? AddFindings(state, disk) : state;
    }

    /// <summary>
    /// The committed settings take precedence over the file, but the file supplies the addresses, and any further nodes that this node
    /// needs to reach the cluster.
    /// </summary>
    private static ClusterConfiguration ResolveAtStart(ConfigurationFacts facts)
    {
        if (facts.Agreed is not { } agreed) return facts.Started;
        var (file, links) = (facts.Started, facts.Self.Links.Count);
        NodeConfiguration[] voters =
        [
            .. agreed.Settings.Nodes.Select(
                node => node with { Links = file.FindNode(node.Id)?.Links ?? ResizeLinks(node.Links, links, node.Links) }),
        ];
        return (agreed.Settings with { Nodes = voters })
            .WithNonVotingNodes(file.Nodes)
            .WithNonVotingNodes(agreed.UpcomingNodes.Select(node => node with { Links = ResizeLinks(node.Links, links, node.Links) }));
    }

    /// <summary>Only a new report of the ring changes the nodes, because only that says which nodes the ring still needs.</summary>
    private static ConfigurationState ResolveWhileRunning(ConfigurationFacts facts, ConfigurationState previous)
    {
        var (active, changesRing) = (previous.Active, false);
        if (facts.Agreed is { } agreed && !ReferenceEquals(agreed, previous.Facts.Agreed))
        {
            var next = FollowAgreement(facts, agreed, active);
            changesRing = !HaveSameRing(next, active);
            if (changesRing) active = next;
            // The credentials and heuristics for the witness are local, and their change needs no new ring.
            else if (next.Quorum.Witness is not null) active = active with { Quorum = next.Quorum };
        }

        if (changesRing || !ReferenceEquals(facts.Loaded, previous.Offered)
            || !ReferenceEquals(facts.KeeperFile, previous.Facts.KeeperFile))
            active = WithLocalSettings(active, facts);
        return new ConfigurationState(facts, active) { ChangesRing = changesRing };
    }

    /// <summary>A running node keeps its own addresses and its number of links, like the other settings that need a restart.</summary>
    private static ClusterConfiguration FollowAgreement(ConfigurationFacts facts, AgreedConfiguration agreed, ClusterConfiguration active)
    {
        var self = facts.Self;
        NodeConfiguration[] known = [self, .. agreed.UpcomingNodes, .. facts.Loaded.Nodes, .. active.Nodes];
        var next = agreed.Settings.WithNonVotingNodes(known.Where(node => agreed.RequiredNodes.Contains(node.Id)));
        return ConfigurationKeys.Copy(KeySource.Startup, from: active, into: next) with
        {
            Nodes =
            [
                .. next.Nodes.Select(node => node with
                {
                    Links = node.Id == self.Id
                        ? self.Links
                        : ResizeLinks(node.Links, self.Links.Count, active.FindNode(node.Id)?.Links ?? node.Links),
                }),
            ],
        };
    }

    /// <summary>The agreed resources are in the resource table. The keeper also needs the local settings in those of the file.</summary>
    private static ClusterConfiguration WithLocalSettings(ClusterConfiguration active, ConfigurationFacts facts)
    {
        active = ConfigurationKeys.Copy(KeySource.Local, from: facts.Loaded, into: active) with { Resources = facts.Loaded.Resources };
        return facts.KeeperFile is { } file ? active.WithFencingFrom(file) : active;
    }

    private static ConfigurationState AddFindings(ConfigurationState state, DiskFacts disk)
    {
        var (start, offered) = (disk.Start, state.Offered);
        var error = disk.File.Errors is [var first, ..] ? first : null;
        var isEdited = disk.FileDigest != (start.Installed?.FileDigest ?? InstalledVersion.DigestOf(offered.FileContent));
        return state with
        {
            HowToApply = start.IsManaged ? ApplyMethod.Apply : ApplyMethod.Reload,
            StartsFromCopy = start.Source != StartSource.Directory,
            FileError = error,
            IsFileEdited = isEdited,
            PendingEdit = !start.IsManaged ? null : isEdited ? offered.FilePath : disk.EditedSecret,
            IsReloadNeeded = disk.File.Configuration is { } file && !file.FileContent.SequenceEqual(offered.FileContent)
                && EffectiveConfiguration.FormatForComparison(file) != EffectiveConfiguration.FormatForComparison(offered),
            ReloadRefusal = start.CopyVersion is not { } version ? null
                : error ?? (isEdited ? ConfigurationError.ForPendingEdit(offered.FilePath, version.Version) : null),
            AwaitingRestart =
            [
                .. state.ListDifferences(offered)
                    .Where(each => each.NeedsRestart && (each.RestartOf.Length == 0 || each.RestartOf == state.Facts.Self.Name))
                    .Select(static each => each.What),
            ],
        };
    }

    private static IReadOnlyList<LinkAddress> ResizeLinks(
        IReadOnlyList<LinkAddress> links, int count, IReadOnlyList<LinkAddress> before) =>
        links.Count == count ? links : [.. links.Concat(before.Skip(links.Count)).Concat(Enumerable.Repeat(links[^1], count)).Take(count)];

    private static bool HaveSameRing(ClusterConfiguration left, ClusterConfiguration right) =>
        left.Digest == right.Digest && left.Nodes.Select(Describe).SequenceEqual(right.Nodes.Select(Describe));

    private static string Describe(NodeConfiguration node) =>
        $"{node.Id} {node.Name} {node.IsNonVotingMember} {string.Join(' ', node.Links)}";
}
