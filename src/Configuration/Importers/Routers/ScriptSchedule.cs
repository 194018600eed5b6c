using System.Globalization;

namespace Membership.Import.Routers;

/// <summary>The schedule of a <c>vrrp_script</c>, with keepalived's defaults. Times are in seconds.</summary>
internal sealed record ScriptSchedule(double Every, double Timeout, double Fall, double Rise)
{
    private const double SecondsMin = 0.1, SecondsMax = 3600, CountMax = 100;

    /// <summary>Reads the schedule. A value that is out of range is limited, and its line stays unused, so that it is reported.</summary>
    public static ScriptSchedule Read(KeepalivedLine section)
    {
        var every = ReadValue(section, "interval", 1, SecondsMin, SecondsMax);
        return new(
            every, ReadValue(section, "timeout", every, SecondsMin, SecondsMax), Math.Ceiling(ReadValue(section, "fall", 1, 1, CountMax)),
            Math.Ceiling(ReadValue(section, "rise", 1, 1, CountMax)));
    }

    /// <summary>Returns the keys of the probe.</summary>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"every: {ImportRules.FormatSeconds(Every)}, timeout: {ImportRules.FormatSeconds(Timeout)}, fall: {Fall}, rise: {Rise}");

    // As in keepalived, a missing value or 0 means the default.
    private static double ReadValue(KeepalivedLine section, string key, double fallback, double min, double max)
    {
        if (section.FindLastChild(key) is not { } line
            || !double.TryParse(line.Value, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var value)
                || !double.IsFinite(value))
            return fallback;
        if (value == 0) value = fallback;
        if (value >= min && value <= max) section.ConsumeLastChild(key);
        return Math.Clamp(value, min, max);
    }
}
