namespace Membership.Import.Routers;

/// <summary>Decides which of keepalived's tracked scripts become health checks, and reports each decision.</summary>
/// <remarks>
/// When a script without a weight fails, keepalived releases the address at once and restarts nothing. That is <c>health</c> with
/// <c>restarts: 0</c>. keepalived also runs the script on the standbys, where a health check does not run. So the script remains a probe
/// as well; otherwise the address would fail over or back to a node whose service is down. A script with a weight is only a probe, because
/// a health check that fails on all nodes would leave the address nowhere.
/// </remarks>
/// <param name="machine">The local host, from which scripts are read.</param>
/// <param name="notes">Receives the decisions.</param>
internal sealed class TrackScriptTranslator(LocalHostFacts machine, List<ImportNote> notes)
{
    /// <summary>Returns the health checks for the scripts of one instance or sync group.</summary>
    public List<ImportedHealthCheck> Translate(IEnumerable<TrackedScript> scripts)
    {
        List<ImportedHealthCheck> checks = [];
        foreach (var script in scripts.DistinctBy(static script => script.Section))
        {
            if (script.Section.FindLastChild("user") is { Value: "root" } user) user.MarkUsed();
            if (script.Probe.Weight != 0) continue;
            if (CheckCommandClassifier.FindRemoteTarget(script.Probe.Command, machine) is { } reason) ReportProbeOnly(script, reason);
            else if (Translate(script) is { } check) checks.Add(check);
        }

        return checks;
    }

    private ImportedHealthCheck? Translate(TrackedScript script)
    {
        var builtIn = BuiltInCheckTranslator.Translate(script.Probe.Command);
        var timing = script.Schedule with
        {
            Timeout = Math.Clamp(builtIn?.TimeoutSeconds ?? double.MaxValue, ScriptSchedule.SecondsMin, script.Schedule.Timeout),
        };

        // The service is already running when the address arrives, so a start that does not pass at once should give way to another node.
        var startTimeout = (timing.Rise * timing.Every) + timing.Timeout;
        if (startTimeout > ScriptSchedule.SecondsMax)
        {
            ReportProbeOnly(script, "its interval and rise take longer than a start may");
            return null;
        }

        // A start is complete only when the check has passed, which is what init_fail asks for.
        script.Section.ConsumeLastChild("init_fail");
        if (timing.Rise > 1)
            Report(
                script.Section,
                $"{script.Section.Value}: after a failover, further addresses and notify scripts wait "
                + $"{ImportRules.FormatSeconds(timing.Every * (timing.Rise - 1))} for the check to pass often enough; "
                + "set rise: 1 to avoid that");
        Report(
            script.Entry,
            $"{script.Entry.Key}: imported as the virtual IP's health check: when it fails, the address moves at once (restarts: 0). "
            + "It is also a probe, which keeps the address off a standby on which it fails. "
            + "The address can return to a repaired node after 10 min, or after mbr resource clear");
        var check = builtIn?.Settings ?? $"command: {ImportedConfiguration.FormatList(script.Probe.Command)}";
        return new ImportedHealthCheck(
            script.Entry.Origin,
            [("health", $"{{ {check}, {timing} }}"), ("restarts", "0"), ("start_timeout", ImportRules.FormatSeconds(startTimeout))]);
    }

    private void ReportProbeOnly(TrackedScript script, string reason) =>
        Report(script.Entry, $"{script.Entry.Key}: imported as a probe, not as a health check, because {reason}");

    private void Report(KeepalivedLine line, string text) => notes.Add(ImportNote.At(line.Origin, ImportNoteSeverity.Difference, text));
}
