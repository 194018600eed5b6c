using System.Globalization;

namespace Membership.Keeper.Systemd;

/// <summary>
/// A start timeout and a stop timeout, each null if there is none. The unit and the cluster both have such a pair, and neither may cut
/// short what the other was told to allow.
/// </summary>
internal readonly record struct UnitTimeouts(TimeSpan? Start, TimeSpan? Stop)
{
    public const string Properties = "TimeoutStartUSec,TimeoutStopUSec";

    /// <summary>systemd's default, unless the distribution or the administrator has changed it.</summary>
    public static readonly TimeSpan StockDefault = TimeSpan.FromSeconds(90);

    /// <summary>The command whose output <see cref="ParseDefaults"/> reads.</summary>
    public static IReadOnlyList<string> DefaultsQuery =>
        [SystemdService.SystemctlPath, "show", "--property=DefaultTimeoutStartUSec,DefaultTimeoutStopUSec"];

    public static UnitTimeouts Parse(IReadOnlyDictionary<string, string> properties, string prefix = "") => new(
        ParseDuration(properties.GetValueOrDefault($"{prefix}TimeoutStartUSec", "")),
        ParseDuration(properties.GetValueOrDefault($"{prefix}TimeoutStopUSec", "")));

    public static UnitTimeouts ParseDefaults(string text) => Parse(UnitProperties.Parse(text, 1)[0], "Default");

    /// <summary>Returns the cluster's default, or the longest timeout that a unit sets for itself if that is longer.</summary>
    public static TimeSpan ChooseDefault(TimeSpan ofCluster, IEnumerable<TimeSpan?> ofUnits, TimeSpan? ofSystemd) =>
        ofUnits.OfType<TimeSpan>()
            .Where(timeout => timeout != (ofSystemd ?? StockDefault))
            .Select(static timeout => timeout < ResourceDefaults.UnitTimeoutMax ? timeout : ResourceDefaults.UnitTimeoutMax)
            .Append(ofCluster)
            .Max();

    /// <summary>Returns the lines of a drop-in that raise a unit's timeouts to these configured ones.</summary>
    /// <remarks>A stop timeout below systemd's default stays: the unit relies on it to end a program that ignores signals.</remarks>
    /// <param name="present">The present drop-in. A line in it hides the unit's own timeout, so that line stays.</param>
    public string FormatOverrides(UnitTimeouts unit, UnitTimeouts ofSystemd, string present)
    {
        string Format(string key, TimeSpan? timeout, bool isRaise) =>
            timeout is { } value && (isRaise || present.Contains(key, StringComparison.Ordinal))
                ? $"{key}={(long)value.TotalMilliseconds}ms\n"
                : "";
        return Format("TimeoutStartSec", Start, Start > unit.Start)
            + Format("TimeoutStopSec", Stop, Stop > unit.Stop && (unit.Stop >= ofSystemd.Stop || unit.Stop >= StockDefault));
    }

    /// <summary>Parses a duration such as <c>1min 30s</c>. Returns null for <c>infinity</c> and for no text.</summary>
    private static TimeSpan? ParseDuration(string text)
    {
        TimeSpan? total = TimeSpan.Zero;
        foreach (var term in text.Split(' '))
        {
            var unit = term.AsSpan().TrimStart("0123456789.");
            if (!double.TryParse(term.AsSpan(0, term.Length - unit.Length), CultureInfo.InvariantCulture, out var count)) return null;
            total += unit switch
            {
                "us" => TimeSpan.FromMicroseconds(count),
                "ms" => TimeSpan.FromMilliseconds(count),
                "s" => TimeSpan.FromSeconds(count),
                "min" => TimeSpan.FromMinutes(count),
                "h" => TimeSpan.FromHours(count),
                "d" => TimeSpan.FromDays(count),
                _ => (TimeSpan?)null,   // weeks or more mean no limit in practice
            };
        }

        return total;
    }
}
