using System.Globalization;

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
/// <param name="readNumber">Reads the number on a line, or returns the given default if there is no line.</param>
internal sealed class TrackScriptTranslator(
    LocalHostFacts machine, List<ImportNote> notes, Func<KeepalivedLine?, double, double> readNumber)
{
    private const double SecondsMin = 0.1, SecondsMax = 3600, CountMax = 100;
    private const double ProbeIntervalSeconds = 2, ProbeTimeoutSeconds = 5;

    /// <summary>The time that a probe needs at most to move a resource: its interval and the time for the result to settle.</summary>
    private const double ProbeReactionSeconds = 7;

    private static readonly string[] ScheduleKeys = ["interval", "timeout", "fall", "rise", "init_fail"];

    /// <summary>Returns the health checks for the scripts of one instance or sync group.</summary>
    public List<ImportedHealthCheck> Translate(IEnumerable<TrackedScript> scripts)
    {
        List<ImportedHealthCheck> checks = [];
        foreach (var script in scripts.DistinctBy(static script => script.Section))
        {
            if (script.Section.FindLastChild("user") is { Value: "root" } user) user.MarkUsed();
            if (script.Section.FindLastChild("interval") is { } interval && readNumber(interval, 0) == ProbeIntervalSeconds)
                interval.MarkUsed();
            if (script.Probe.Weight != 0) continue;
            if (CheckCommandClassifier.FindRemoteTarget(script.Probe.Command, machine) is { } reason) ReportProbeOnly(script, reason);
            else if (Translate(script) is { } check) checks.Add(check);
        }

        return checks;
    }

    private ImportedHealthCheck? Translate(TrackedScript script)
    {
        // As in keepalived, a missing value or 0 means the default.
        double Read(string key, double fallback) =>
            readNumber(script.Section.FindLastChild(key), fallback) is > 0 and var value ? value : fallback;

        var builtIn = BuiltInCheckTranslator.Translate(script.Probe.Command);
        var (every, fall, rise) = (Read("interval", 1), Math.Ceiling(Read("fall", 1)), Math.Ceiling(Read("rise", 1)));
        var timeout = Math.Min(Read("timeout", every), builtIn?.TimeoutSeconds ?? double.MaxValue);

        // The service is already running when the address arrives, so a start that does not pass at once should give way to another node.
        var startTimeout = (rise * every) + timeout;
        if (Math.Min(every, timeout) < SecondsMin || startTimeout > SecondsMax || Math.Max(fall, rise) > CountMax)
        {
            ReportProbeOnly(script, "its interval, timeout, fall or rise is outside the range of a health check");
            return null;
        }

        // A start is complete only when the check has passed, which is what init_fail asks for.
        foreach (var key in ScheduleKeys) script.Section.ConsumeLastChild(key);
        ReportSchedule(script.Section, every * fall, every * (rise - 1), timeout);
        Report(
            script.Entry,
            $"{script.Entry.Key}: imported as the virtual IP's health check: when it fails, the address moves at once (restarts: 0). "
            + "It is also a probe, which keeps the address off a standby on which it fails. "
            + "The address can return to a repaired node after 10 min, or after mbr resource clear");
        var check = builtIn?.Settings ?? $"command: {ImportedConfiguration.FormatList(script.Probe.Command)}";
        var timing = string.Create(
            CultureInfo.InvariantCulture,
            $"every: {ImportRules.FormatSeconds(every)}, timeout: {ImportRules.FormatSeconds(timeout)}, fall: {fall}, rise: {rise}");
        return new ImportedHealthCheck(
            script.Entry.Origin,
            [("health", $"{{ {check}, {timing} }}"), ("restarts", "0"), ("start_timeout", ImportRules.FormatSeconds(startTimeout))]);
    }

    private void ReportSchedule(KeepalivedLine section, double secondsToFail, double secondsToRise, double timeout)
    {
        if (secondsToFail > ProbeReactionSeconds)
            Report(
                section.FindLastChild("fall", "interval") ?? section,
                $"{section.Value}: the probe moves the address after 5 to 7 s of failures, which is before the health check has failed "
                + "often enough; delete the probe if such a failure must be tolerated");
        if (timeout > ProbeTimeoutSeconds)
            Report(
                section.FindLastChild("timeout") ?? section,
                $"{section.Value}: the probe times out after {ProbeTimeoutSeconds} s; delete the probe if the script takes longer");
        if (secondsToRise > 0)
            Report(
                section,
                $"{section.Value}: after a failover, further addresses and notify scripts wait {ImportRules.FormatSeconds(secondsToRise)} "
                + "for the check to pass often enough; set rise: 1 to avoid that");
    }

    private void ReportProbeOnly(TrackedScript script, string reason) =>
        Report(script.Entry, $"{script.Entry.Key}: imported as a probe, not as a health check, because {reason}");

    private void Report(KeepalivedLine line, string text) => notes.Add(ImportNote.At(line.Origin, ImportNoteSeverity.Difference, text));
}
