using System.Globalization;

namespace Membership.Import.Routers;

/// <summary>Decides which of keepalived's tracked scripts becomes the health check of a virtual IP, and reports each decision.</summary>
/// <remarks>
/// When a script without a weight fails, keepalived releases the address at once and restarts nothing. That is <c>health</c> with
/// <c>restarts: 0</c>. keepalived also runs the script on the standbys, where a health check does not run. So the script remains a probe
/// as well; otherwise the address would fail over or back to a node whose service is down.
/// </remarks>
/// <param name="machine">The local host, from which scripts are read.</param>
/// <param name="notes">Receives the decisions.</param>
/// <param name="readNumber">Reads the number on a line, or returns the given default if there is no line.</param>
internal sealed class TrackScriptTranslator(
    LocalHostFacts machine, List<ImportNote> notes, Func<KeepalivedLine?, double, double> readNumber)
{
    private const double SecondsMin = 0.1, SecondsMax = 3600, CountMax = 100;

    /// <summary>The time that a probe needs at most to move a resource: its interval and the time for the result to settle.</summary>
    private const double ProbeReactionSeconds = 7;

    private static readonly string[] OptionsThatProbesLack = ["rise", "fall", "weight", "init_fail", "user"];

    private readonly HashSet<KeepalivedLine> _healthCheckSections = [];

    /// <summary>Returns the settings that make the first suitable script a virtual IP's health check. Empty if none suits.</summary>
    /// <param name="scripts">The scripts of one instance or sync group.</param>
    /// <param name="hasAddress">Whether there is a virtual IP that has no health check yet.</param>
    public IReadOnlyList<(string Key, string Value)> ChooseHealthCheck(IEnumerable<TrackedScript> scripts, bool hasAddress)
    {
        IReadOnlyList<(string Key, string Value)> settings = [];
        foreach (var script in scripts.DistinctBy(static script => script.Section))
        {
            var obstacle = script.HasWeight ? "its weight only ranks the nodes"
                : CheckCommandClassifier.FindRemoteTarget(script.Command, machine)
                ?? (hasAddress && settings.Count == 0 ? null : "no virtual IP without a health check is left for it");
            if (obstacle is null) settings = Translate(script);
            else ReportProbeOnly(script, obstacle);
        }

        return settings;
    }

    /// <summary>Reports the options of a <c>vrrp_script</c> that are lost because it has not become a health check.</summary>
    public void ReportProbeOptions(KeepalivedLine section)
    {
        if (_healthCheckSections.Contains(section)) return;
        var lost = section.Children.Where(static line => OptionsThatProbesLack.Contains(line.Key))
            .Select(static line => line.MarkUsed().Origin.Text)
            .ToList();
        if (lost.Count > 0)
            Report(
                section,
                $"{section.Key} {section.Value}: {string.Join(", ", lost)}: all probes run as root every 2 s and have equal weight; "
                + "resources move once a difference between nodes has lasted 5 s");
    }

    private IReadOnlyList<(string Key, string Value)> Translate(TrackedScript script)
    {
        // As in keepalived, a missing value or 0 means the default.
        double Read(string key, double fallback) =>
            readNumber(script.Section.ConsumeLastChild(key), fallback) is > 0 and var value ? value : fallback;

        var builtIn = BuiltInCheckTranslator.Translate(script.Command);
        var (every, fall, rise) = (Read("interval", 1), Math.Ceiling(Read("fall", 1)), Math.Ceiling(Read("rise", 1)));
        var timeout = Math.Min(Read("timeout", every), builtIn?.TimeoutSeconds ?? double.MaxValue);

        // The service is already running when the address arrives, so a start that does not pass at once should give way to another node.
        var startTimeout = (rise * every) + timeout;
        if (Math.Min(every, timeout) < SecondsMin || startTimeout > SecondsMax || Math.Max(fall, rise) > CountMax)
        {
            ReportProbeOnly(script, "its interval, timeout, fall or rise is outside the range of a health check");
            return [];
        }

        if (_healthCheckSections.Add(script.Section)) ReportHealthCheckOptions(script.Section, every * fall, every * (rise - 1));
        Report(
            script.Entry,
            $"{script.Entry.Key}: imported as the virtual IP's health check: when it fails, the address moves at once (restarts: 0). "
            + "It is also a probe, which keeps the address off a standby on which it fails. "
            + "The address can return to a repaired node after 10 min, or after mbr resource clear");
        var check = builtIn?.Settings ?? $"command: [{string.Join(", ", script.Command.Select(ImportedConfiguration.Quote))}]";
        var timing = string.Create(
            CultureInfo.InvariantCulture, $"every: {Format(every)}, timeout: {Format(timeout)}, fall: {fall}, rise: {rise}");
        return [("health", $"{{ {check}, {timing} }}"), ("restarts", "0"), ("start_timeout", Format(startTimeout))];
    }

    private void ReportHealthCheckOptions(KeepalivedLine section, double secondsToFail, double secondsToRise)
    {
        // A start is complete only when the check has passed, which is what init_fail asks for.
        section.ConsumeLastChild("init_fail");
        section.ConsumeLastChild("weight");
        if (section.ConsumeLastChild("user") is { Value: not "root" } user)
            Report(user, $"{section.Value}, {user.Origin.Text}: the script runs as root");
        if (secondsToFail > ProbeReactionSeconds)
            Report(
                section,
                $"{section.Value}: the probe moves the address after 5 to 7 s of failures, which is before the health check has failed "
                + "often enough; delete the probe if such a failure must be tolerated");
        if (secondsToRise > 0)
            Report(
                section,
                $"{section.Value}: after a failover, further addresses and notify scripts wait {Format(secondsToRise)} for the check to "
                + "pass often enough; set rise: 1 to avoid that");
    }

    private void ReportProbeOnly(TrackedScript script, string reason) =>
        Report(script.Entry, $"{script.Entry.Key}: imported as a probe, not as a health check, because {reason}");

    private void Report(KeepalivedLine line, string text) => notes.Add(ImportNote.At(line.Origin, ImportNoteSeverity.Difference, text));

    private static string Format(double seconds) => double.IsInteger(seconds)
        ? string.Create(CultureInfo.InvariantCulture, $"{seconds}s")
        : string.Create(CultureInfo.InvariantCulture, $"{Math.Round(seconds * 1000)}ms");
}
