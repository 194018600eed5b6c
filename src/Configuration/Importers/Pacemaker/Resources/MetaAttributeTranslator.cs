namespace Membership.Import.Pacemaker.Resources;

/// <summary>Translates the meta attributes that do not concern placement, and reports those that have no equivalent.</summary>
internal static class MetaAttributeTranslator
{
    private const int RestartsMax = 1000;

    /// <summary>The meta attributes that some step of the import reads, or that make no difference.</summary>
    private static readonly string[] Known =
    [
        "target-role", "is-managed", "maintenance", "resource-stickiness", "priority", "requires", "description", "promotable",
        "globally-unique", "clone-max", "clone-node-max", "interleave", "collocated", "migration-threshold", "promoted-max",
        "promoted-node-max", "master-max", "master-node-max", "critical",
    ];

    /// <summary>Adds <c>restarts</c> to the draft, and disables it if Pacemaker did not start it.</summary>
    public static void Translate(ResourceDraft draft, PacemakerClusterOptions options)
    {
        if (options.StopsAllResources)
            draft.DisabledReason = "stop-all-resources is set";
        else if (string.Equals(draft.GetMeta("target-role"), "stopped", StringComparison.OrdinalIgnoreCase)
            || draft.GetMeta("clone-max") == "0")
            draft.DisabledReason = "it is stopped in Pacemaker";
        else if (draft.HasRoles && draft.GetMeta("target-role")?.ToLowerInvariant() is "slave" or "unpromoted")
            draft.DisabledReason = "Pacemaker does not promote it (target-role)";
        else if (PacemakerValues.IsFalse(draft.GetMeta("is-managed")) || PacemakerValues.IsTrue(draft.GetMeta("maintenance")))
            draft.DisabledReason = "Pacemaker does not manage it (is-managed, maintenance)";

        if (draft.GetMetaScore("migration-threshold") is > 0 and < PacemakerValues.Infinity and var threshold)
            draft.Settings.Add(("restarts", $"{Math.Min(threshold - 1, RestartsMax)}"));
        else
            draft.Report(ImportNoteSeverity.Difference,
                "is given up on a node after its fourth failure there (restarts: 3); "
                + "without a migration-threshold, Pacemaker kept restarting it");

        if (PacemakerValues.IsFalse(draft.GetMeta("critical")) && !draft.IsClone) draft.Settings.Add(("critical", "false"));

        List<string> skipped = [];
        foreach (var (name, value) in draft.Definition.Meta.Where(static each => !Known.Contains(each.Key)))
            if (name == "allow-migrate" && PacemakerValues.IsTrue(value))
                draft.Report(ImportNoteSeverity.Decision,
                    "allow-migrate is not imported: there is no live migration, so a move stops and starts it");
            else if (name == "remote-node")
                draft.Report(ImportNoteSeverity.Decision,
                    "remote-node is not imported: the guest runs, but is not a node that runs resources");
            else if (name == "notify" && PacemakerValues.IsTrue(value) && !draft.HasRoles)
                draft.Report(ImportNoteSeverity.Decision,
                    "notify is not imported: the agent is not notified when other copies start or stop");
            else if (name == "failure-timeout")
                draft.Report(ImportNoteSeverity.Difference,
                    "failure-timeout is not imported: failures are forgotten once it has run for 10 minutes");
            else if (!(name is "allow-migrate" or "notify" || (name == "ordered" && !(draft.IsClone && PacemakerValues.IsTrue(value)))))
                skipped.Add(name);
        if (skipped.Count > 0)
            draft.Report(ImportNoteSeverity.Difference, $"meta attributes that are not imported: {string.Join(", ", skipped)}");
    }
}
