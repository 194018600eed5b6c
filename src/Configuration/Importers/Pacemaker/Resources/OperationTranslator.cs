using System.Globalization;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>Translates a resource's operations to check intervals and timeouts.</summary>
internal static class OperationTranslator
{
    private const double SecondsMax = 3600;

    /// <summary>Adds the settings to a draft that already has its type.</summary>
    public static void Translate(ResourceDraft draft, PacemakerClusterOptions options)
    {
        var operations = draft.Definition.Operations
            .FindAll(static each => !PacemakerValues.IsFalse(each.Settings.GetValueOrDefault("enabled")));
        var monitor = operations
            .Where(static each => each.Name == "monitor" && GetInterval(each.Settings) > 0
                && each.Settings.GetValueOrDefault("role") != "Stopped")
            .MinBy(static each => GetInterval(each.Settings));
        var (start, stop) = (operations.Find(static each => each.Name == "start"), operations.Find(static each => each.Name == "stop"));
        var promote = draft is { Type: "ocf", HasRoles: true } ? operations.Find(static each => each.Name == "promote") : null;
        List<string> skipped = [.. operations.Except([monitor, start, stop, promote]).OfType<PacemakerOperation>().Select(Describe)];

        Dictionary<string, string> Read(PacemakerOperation? operation)
        {
            var settings = operation?.Settings.ToDictionary() ?? [];
            foreach (var (name, value) in options.OperationDefaults)
                settings.TryAdd(name, value);
            return settings;
        }

        var (checks, starts, stops) = (Read(monitor), Read(start), Read(stop));
        if (draft.Type is "ip" or "drbd" or "postgresql")
        {
            if (monitor is not null || start is not null)
                draft.Report(ImportNoteSeverity.Information,
                    $"the times of op monitor and op start are not needed: the keeper watches the {(draft.Type == "ip" ? "address" : "copies")}");
        }
        else
        {
            TranslateMonitor(draft, monitor is null ? null : checks);
            AddDuration(draft, "start_timeout", SelectStartTimeout(draft, starts, promote is null ? [] : Read(promote)), 0.1);
        }
        AddDuration(draft, "stop_timeout", stops.GetValueOrDefault("timeout"), 0.1);
        if (stops.GetValueOrDefault("on-fail") is "block" or "ignore")
            draft.Settings.Add(("on_stop_failure", "block"));

        skipped.AddRange(promote is null ? [] : FindUnused("promote", Read(promote), "restart"));
        skipped.AddRange(monitor is null ? [] : FindUnused("monitor", checks, "restart"));
        skipped.AddRange(FindUnused("start", starts, "restart").Concat(FindUnused("stop", stops, "fence", "block")));
        if (skipped.Count > 0)
            draft.Report(
                skipped.Exists(static each => each.Contains("on-fail", StringComparison.Ordinal))
                    ? ImportNoteSeverity.Decision
                    : ImportNoteSeverity.Difference,
                $"operation settings that are not imported: {string.Join(", ", skipped.Distinct())}. A failed resource is restarted");
    }

    // Only the settings that cannot be secrets are shown with their values.
    private static string Describe(PacemakerOperation operation) => string.Join(' ', operation.Settings
        .Where(static each => each is not { Key: "interval", Value: "0" or "0s" })
        .Select(static each => each.Key is "interval" or "timeout" or "role" or "on-fail" ? $"{each.Key}={each.Value}" : each.Key)
        .Prepend($"op {operation.Name}"));

    // A promotion has the time limit of the start, so that limit must suffice for both.
    private static string? SelectStartTimeout(ResourceDraft draft, Dictionary<string, string> start, Dictionary<string, string> promote)
    {
        var (own, other) = (start.GetValueOrDefault("timeout"), promote.GetValueOrDefault("timeout"));
        if (other is null || own == other)
            return own;
        draft.Report(ImportNoteSeverity.Difference, $"op start and op promote timeout={other} share start_timeout, which is the longer");
        return own is not null && FenceTimeouts.ParseSeconds(own.Trim()) >= (FenceTimeouts.ParseSeconds(other.Trim()) ?? 0) ? own : other;
    }

    private static void TranslateMonitor(ResourceDraft draft, Dictionary<string, string>? settings)
    {
        if (settings is null)
        {
            draft.Report(ImportNoteSeverity.Difference, "had no op monitor, but is now checked periodically and restarted if it fails");
            return;
        }
        AddDuration(draft, "check", settings["interval"], 1);
        // An agent's metadata has a timeout. The other types would get the interval, which may be shorter than Pacemaker's default.
        AddDuration(draft, "check_timeout", settings.GetValueOrDefault("timeout") ?? (draft.Type == "ocf" ? null : "20s"), 0.1);
        if (draft.Type == "ocf" && settings.GetValueOrDefault("OCF_CHECK_LEVEL") is "10" or "20"
            && settings.Remove("OCF_CHECK_LEVEL", out var level))
            draft.Settings.Add(("check_level", level));
    }

    private static double GetInterval(OrderedDictionary<string, string> settings) =>
        FenceTimeouts.ParseSeconds(settings.GetValueOrDefault("interval", "0")) ?? 0;

    private static void AddDuration(ResourceDraft draft, string key, string? text, double secondsMin)
    {
        if (text is null)
            return;
        if (FenceTimeouts.ParseSeconds(text.Trim()) is not (> 0 and var seconds))
        {
            draft.Report(ImportNoteSeverity.Decision, $"{key} keeps its default, because the operation's time is not a positive duration");
            return;
        }
        var milliseconds = (long)Math.Ceiling(Math.Clamp(seconds, secondsMin, SecondsMax) * 1000);
        var value = milliseconds % 1000 == 0 ? $"{milliseconds / 1000}s" : $"{milliseconds}ms";
        draft.Settings.Add((key, value));
        if (seconds < secondsMin || seconds > SecondsMax)
            draft.Report(ImportNoteSeverity.Difference,
                string.Create(CultureInfo.InvariantCulture, $"{key} is {value} instead of {seconds}s, which is out of range"));
    }

    private static IEnumerable<string> FindUnused(string operation, Dictionary<string, string> settings, params string[] keptOnFail) =>
        from each in settings
        where each is not ({ Key: "interval" or "timeout" or "enabled" or "record-pending" }
            or { Key: "role", Value: "Started" } or { Key: "start-delay" or "depth" or "OCF_CHECK_LEVEL", Value: "0" or "0s" })
        where each.Key != "on-fail" || !keptOnFail.Contains(each.Value)
        select each.Key == "on-fail" ? $"{operation} on-fail={each.Value}" : $"{operation} {each.Key}";
}
