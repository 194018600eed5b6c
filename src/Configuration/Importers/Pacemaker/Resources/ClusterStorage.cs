namespace Membership.Import.Pacemaker.Resources;

/// <summary>Translates the lock manager (DLM), and checks the cluster file systems and shared volume groups that use it.</summary>
internal static class ClusterStorage
{
    /// <summary>Returns whether the resource runs dlm_controld, as an agent of any provider or as a service.</summary>
    public static bool IsLockManager(ResourceDraft draft) =>
        draft.Definition.Agent.Type is "controld" or "dlm" or "dlm.service" or "dlm_controld" && !RunsGfsControld(draft);

    /// <summary>Returns why the resource cannot be imported, as a clause that follows "because". Returns null if it can.</summary>
    public static string? FindObstacle(ResourceDraft draft)
    {
        var type = draft.Definition.Agent.Type;
        if (type is "clvm" or "clvmd" or "cmirrord" || GetParameter(draft, "vg_access_mode") == "clvmd")
            return "it needs clvmd, which LVM 2.03 no longer has; convert the volume group to lvmlockd first";
        if (type is "gfs_controld" or "o2cb" || RunsGfsControld(draft))
            return "current kernels do the work of this control daemon; delete it, and let its file systems depend on the DLM clone";
        if (type == "ocfs2")
            return "it mounts the file systems of /etc/fstab; give each a Filesystem resource instead";
        if (type == "Filesystem" && GetParameter(draft, "fstype") == "gfs")
            return "the only supported cluster file systems are GFS2 and OCFS2";
        return IsLockManager(draft) && !draft.IsClone ? "the lock manager (DLM) must be in a clone without roles" : null;
    }

    public static void TranslateLockManager(ResourceDraft draft)
    {
        draft.Type = "ocf";
        draft.Settings.Add(("agent", ImportedConfiguration.Quote("membership:dlm")));
        draft.Report(ImportNoteSeverity.Decision,
            "becomes membership:dlm, which needs a fence device for each node and cannot take over a running lock manager. "
            + "Stop it in Pacemaker before you switch; see docs/recipes/cluster-file-systems.md");
        if (draft.Definition.Parameters.Count > 0)
            draft.Report(ImportNoteSeverity.Decision,
                $"parameters that are not imported: {string.Join(", ", draft.Definition.Parameters.Keys)}. "
                + "Options of dlm_controld belong in /etc/dlm/dlm.conf");
    }

    /// <summary>Fails the drafts that need the lock manager but could run without it. Call it after the constraints are applied.</summary>
    public static void RequireLockManager(IReadOnlyList<ResourceDraft> drafts)
    {
        foreach (var second in drafts.Where(IsLockManager).Skip(1))
            second.Fail("a cluster has only one lock manager (DLM)");
        foreach (var draft in drafts.Where(static draft => draft.Failure is null && NeedsLockManager(draft)))
        {
            var prerequisites = CollectPrerequisites(draft);
            if (prerequisites.Exists(static other => other.Failure is not null))
                continue;   // That is the better reason.
            if (prerequisites.Find(IsLockManager) is not { } manager)
                draft.Fail("it needs the lock manager (DLM), but no constraint ties it to a clone of controld");
            else if (!draft.ColocatedWith.Exists(static other => IsLockManager(other) || (other.IsClone && NeedsLockManager(other))))
                draft.ColocatedWith.Add(manager);
        }
    }

    private static bool NeedsLockManager(ResourceDraft draft) =>
        draft.Definition.Agent.Type == "lvmlockd" || GetParameter(draft, "vg_access_mode") == "lvmlockd"
        || (draft.Definition.Agent.Type == "Filesystem" && GetParameter(draft, "fstype") is "gfs2" or "ocfs2");

    private static List<ResourceDraft> CollectPrerequisites(ResourceDraft draft)
    {
        List<ResourceDraft> found = [draft];
        HashSet<ResourceDraft> seen = [draft];
        for (var i = 0; i < found.Count; i++)
            found.AddRange(found[i].Prerequisites.Where(seen.Add));
        return found;
    }

    private static bool RunsGfsControld(ResourceDraft draft) =>
        draft.Definition.Agent.Type == "controld" && GetParameter(draft, "daemon").Contains("gfs_controld", StringComparison.Ordinal);

    private static string GetParameter(ResourceDraft draft, string name) =>
        draft.Definition.Parameters.GetValueOrDefault(name, "").ToLowerInvariant();
}
