namespace Membership.Import.Pacemaker.Resources;

/// <summary>Decides which resources wait for fencing before they fail over.</summary>
/// <remarks>
/// A resource is exclusive if Pacemaker waited for fencing before it recovered it. Storage is exclusive even if Pacemaker did not,
/// together with everything on its node: an operator can unblock a failover, but cannot undo the damage of a double mount.
/// </remarks>
internal static class ExclusivityTranslator
{
    /// <param name="tree">Colocated drafts.</param>
    /// <param name="isTwoNode">Whether both partitions can have quorum, so that each resource must be exclusive or run in both.</param>
    public static void Translate(List<ResourceDraft> tree, PacemakerClusterOptions options, bool isTwoNode)
    {
        var hasStorage = tree.Exists(draft => draft.IsStorage || (draft.HasRoles && isTwoNode));
        foreach (var draft in tree.Where(static draft => !draft.IsClone))
        {
            var wasFenced = options.IsFencingEnabled && draft.GetMeta("requires") is not ("quorum" or "nothing");
            // With a majority, an address needs no fencing: the kernel blocks it when the node's lease expires.
            var isExclusive = (wasFenced || hasStorage) && (draft.Type != "ip" || isTwoNode);
            var isExclusiveByDefault = draft.Type is "mount" or "ocf" || (options.IsFencingEnabled && !isTwoNode && draft.Type != "ip");
            if (isExclusive || isExclusiveByDefault)
                draft.Settings.Add(("exclusive", isExclusive ? "true" : "false"));
            if (!isExclusive && isTwoNode)
                draft.Settings.Add(("split", "serve-both"));

            if (isExclusive && !wasFenced)
                draft.Report(ImportNoteSeverity.Decision,
                    "is exclusive although Pacemaker did not fence for it, because it or a resource on its node could destroy data if it "
                    + "ran twice. Add fence devices, or run mbr node confirm-down after a node has failed");
            else if (!isExclusive && isTwoNode)
                draft.Report(ImportNoteSeverity.Decision,
                    "runs on both nodes during a network partition (split: serve-both), as it did without fencing in Pacemaker; "
                    + "set exclusive: true instead if it writes to shared data");
            else if (!isExclusive && draft.Type != "ip")
                draft.Report(ImportNoteSeverity.Information,
                    "fails over without fencing, as in Pacemaker; set exclusive: true if it writes to shared data");
        }
    }
}
