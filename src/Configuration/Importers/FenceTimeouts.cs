using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Settings;

namespace Membership.Import;

/// <summary>Converts the timeouts and delays of an imported fence device to <c>off_within</c> and <c>fencing.delay</c>.</summary>
internal static partial class FenceTimeouts
{
    /// <summary>Pacemaker's default <c>stonith-timeout</c>.</summary>
    private static readonly TimeSpan DefaultStonithTimeout = TimeSpan.FromSeconds(60);

    /// <summary>The time for logging in and for the status queries. A device with no longer timeout keeps the default.</summary>
    private const double QuerySeconds = 10;

    /// <summary>
    /// The agent's own timeout parameters. They are passed to the agent, so <c>off_within</c> must be long enough to cover them.
    /// </summary>
    private static readonly string[] AgentTimeoutParameters =
        ["power_timeout", "power_wait", "login_timeout", "shell_timeout", "timeout", "ipmitool_timeout", "apitimeout"];

    /// <summary>Cloud fence agents, which always take longer to power off a host than the default <c>off_within</c>.</summary>
    private static readonly string[] CloudAgents =
        ["fence_aliyun", "fence_aws", "fence_azure_arm", "fence_gce", "fence_ibm_powervs", "fence_ibm_vpc", "fence_openstack"];

    /// <summary>
    /// Consumes a device's timeout settings and returns the <c>off_within</c> that covers them, or null if the default is sufficient.
    /// </summary>
    /// <param name="clusterTimeout">The cluster-wide <c>stonith-timeout</c>, or null if it is not set.</param>
    public static TimeSpan? ConsumePowerOffTimeout(
        string agent, SourceSettings settings, TimeSpan? clusterTimeout, Action<ImportNoteSeverity, string> report)
    {
        var deviceTimeout = ParseLongest(
            settings.ConsumeAll(static each => each.Name is "pcmk_off_timeout" or "pcmk_reboot_timeout" or "stonith-timeout"),
            report);
        var actionTimeout = ParseLongest(settings.ConsumeAll(static each => ActionTimeoutPattern().IsMatch(each.Name)), report);
        var waits = settings.Unused
            .Where(static each => AgentTimeoutParameters.Contains(each.Name.Replace('-', '_')) && each.Value.Length > 0)
            .Take(AgentTimeoutParameters.Length).Sum(each => ParseLongest([each], report)?.TotalSeconds ?? 0);
        var fencing = deviceTimeout ?? clusterTimeout ?? (CloudAgents.Contains(agent) ? DefaultStonithTimeout : null);
        // A quarter of off_within is reserved for the status call that confirms the result.
        var needed = Math.Ceiling(Math.Max(
            QuerySeconds + (waits * 4 / 3),
            Math.Max(fencing?.TotalSeconds ?? 0, actionTimeout?.TotalSeconds ?? 0)));
        if (needed <= QuerySeconds)
        {
            report(ImportNoteSeverity.Difference,
                $"off_within keeps its default of {Format(ConfigurationLimits.PowerOffTimeoutDefault)}, "
                + "which must cover the power-off and the status check; raise it if mbr fence test NODE is slow");
            return null;
        }
        if (needed > ConfigurationLimits.PowerOffTimeoutMax.TotalSeconds)
            report(ImportNoteSeverity.Decision,
                $"the device's timeouts add up to {needed}s, "
                + $"but off_within is limited to {Format(ConfigurationLimits.PowerOffTimeoutMax)}; check that this is enough");
        var offWithin = TimeSpan.FromSeconds(Math.Min(needed, ConfigurationLimits.PowerOffTimeoutMax.TotalSeconds));
        report(ImportNoteSeverity.Difference,
            $"the device's timeouts become off_within: {Format(offWithin)}. In a two-node cluster, a failover can take twice that long "
            + "because the surviving node waits its turn to fence (fencing.delay). Lower it to what the device needs");
        return offWithin;
    }

    /// <summary>Consumes a device's delay settings. Returns the longest Pacemaker delay plus the agent's own delay.</summary>
    public static TimeSpan ConsumeDelay(SourceSettings settings, Action<ImportNoteSeverity, string> report)
    {
        // pcmk_delay_base may be a map: n1:5s;n2:0.
        static IEnumerable<SourceSetting> Values(SourceSetting setting) =>
            setting.Value.Split([';', ' ', '\t'], StringSplitOptions.RemoveEmptyEntries)
                .Select(part => setting with { Value = part.Split(':')[^1] });

        var pacemaker = settings.ConsumeAll(static each => each.Name is "pcmk_delay_base" or "pcmk_delay_max").SelectMany(Values);
        var agent = settings.ConsumeAll(static each => each.Name == "delay");
        return (ParseLongest(pacemaker, report) ?? TimeSpan.Zero) + (ParseLongest(agent, report) ?? TimeSpan.Zero);
    }

    /// <summary>
    /// Returns a <c>fencing.delay</c> that covers the original cluster's delay, or null if the default covers it or the cluster does not
    /// have exactly two nodes.
    /// </summary>
    public static TimeSpan? ChooseFencingDelay(ImportedConfiguration configuration, TimeSpan delay)
    {
        if (configuration.Nodes.Count != 2)
            return null;
        var powerOffSeconds = configuration.Nodes.Max(static node =>
            node.FencingLevels.Sum(static level =>
                level.Max(static device => (device.PowerOffTimeout ?? ConfigurationLimits.PowerOffTimeoutDefault).TotalSeconds)));
        if (delay <= ConfigurationLimits.FencingDelayDefault || delay.TotalSeconds <= powerOffSeconds)
            return null;
        // The daemon raises a delay shorter than off_within plus the partition detection time. Without a token setting, the lan profile
        // applies.
        var token = configuration.TokenTimeoutMs ?? 1000;
        var minimumDelay = powerOffSeconds + ((token + (token * 1.2)) / 1000);
        return minimumDelay > ConfigurationLimits.FencingDelayMax.TotalSeconds
            ? null
            : TimeSpan.FromSeconds(
                Math.Ceiling(Math.Clamp(delay.TotalSeconds, minimumDelay, ConfigurationLimits.FencingDelayMax.TotalSeconds)));
    }

    /// <summary>Parses the settings as Pacemaker durations and returns the longest, or null if there is none.</summary>
    public static TimeSpan? ParseLongest(IEnumerable<SourceSetting> settings, Action<ImportNoteSeverity, string> report)
    {
        TimeSpan? longest = null;
        foreach (var setting in settings)
            if (ParseSeconds(setting.Value.Trim()) is not { } seconds)
                report(ImportNoteSeverity.Mistake, $"{setting.Name} is not a valid duration; use a value such as 60s");
            else if (longest is null || seconds > longest.Value.TotalSeconds)
                longest = TimeSpan.FromSeconds(seconds);
        return longest;
    }

    /// <summary>Formats a duration for the configuration file, rounded up to whole seconds.</summary>
    public static string Format(TimeSpan time) => string.Create(CultureInfo.InvariantCulture, $"{Math.Ceiling(time.TotalSeconds)}s");

    /// <summary>Parses a Pacemaker duration. Returns null if the text is not one.</summary>
    public static double? ParseSeconds(string text)
    {
        static double Number(Group group) => group.Success ? double.Parse(group.Value, CultureInfo.InvariantCulture) : 0;

        if (IsoDurationPattern().Match(text) is { Success: true, Groups: var parts })
            return (Number(parts[1]) * 3600) + (Number(parts[2]) * 60) + Number(parts[3]);
        if (DurationPattern().Match(text) is not { Success: true } match)
            return null;
        return Number(match.Groups[1]) * match.Groups[2].Value.ToLowerInvariant() switch
        {
            "us" or "usec" => 1e-6,
            "ms" or "msec" => 1e-3,
            "m" or "min" => 60,
            "h" or "hr" => 3600,
            _ => 1,
        };
    }

    [GeneratedRegex("^pcmk_(on|status|monitor|list)_timeout$")]
    private static partial Regex ActionTimeoutPattern();

    [GeneratedRegex(@"^([0-9]{1,7}(?:\.[0-9]{1,6})?) *(us|usec|ms|msec|s|sec|m|min|h|hr)?$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex DurationPattern();

    [GeneratedRegex("^PT(?=[0-9])(?:([0-9]{1,7})H)?(?:([0-9]{1,7})M)?(?:([0-9]{1,7})S)?$")]
    private static partial Regex IsoDurationPattern();
}
