using System.Globalization;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>
/// The time that a fence device may take according to its agent's timeouts, and the <c>off_within</c> that this requires.
/// </summary>
/// <param name="SwitchDuration">The time from the power-off command until the power is off.</param>
/// <param name="LoginDuration">The time to connect to the device, which each call of the agent does first.</param>
public readonly record struct PowerOffTime(TimeSpan SwitchDuration, TimeSpan LoginDuration)
{
    /// <summary>The defaults that most of ClusterLabs' agents have.</summary>
    public static readonly PowerOffTime Typical = new(TimeSpan.FromSeconds(20), TimeSpan.FromSeconds(5));

    private const double SecondsMax = 24 * 3600;

    /// <summary>
    /// The smallest safe <c>off_within</c>. With a smaller value, the device may cut the power after the fencing operation has ended.
    /// </summary>
    public TimeSpan MinimumOffTimeout => SwitchDuration + LoginDuration;

    /// <summary>
    /// An <c>off_within</c> that lets a single attempt succeed. The keeper queries the status, gives "off" three quarters of the remaining
    /// time, and queries again. Rounded up to a multiple of five seconds, up to <see cref="ConfigurationLimits.PowerOffTimeoutMax"/>.
    /// </summary>
    public TimeSpan RecommendedOffTimeout => TimeSpan.FromSeconds(Math.Min(
        Math.Ceiling((LoginDuration + (MinimumOffTimeout * 4 / 3)).TotalSeconds / 5) * 5,
        ConfigurationLimits.PowerOffTimeoutMax.TotalSeconds));

    /// <summary>
    /// Computes the time from the device's parameters, falling back to the agent's defaults. Returns null if neither has a
    /// <c>power_timeout</c>.
    /// </summary>
    public static PowerOffTime? Estimate(FenceDevice device, FenceAgentMetadata? metadata)
    {
        // A power_timeout of 0 means "wait forever" and gives no information about the device.
        var polls = ParseSeconds(device.GetParameter("power_timeout")) is > 0 and var own
            ? own
            : ParseSeconds(metadata?.FindParameter("power_timeout")?.Default);
        if (polls is not > 0) return null;
        // The agents count power_timeout in status queries, with a pause between them.
        var seconds = (polls.Value * Math.Max(1, Setting("stonith_status_sleep") ?? 1)) + (Setting("power_wait") ?? 0);
        var login = Setting("login_timeout") is > 0 and var limit ? TimeSpan.FromSeconds(limit) : Typical.LoginDuration;
        return new PowerOffTime(TimeSpan.FromSeconds(Math.Min(seconds, SecondsMax)), login);

        double? Setting(string name) => ParseSeconds(device.GetParameter(name)) ?? ParseSeconds(metadata?.FindParameter(name)?.Default);
    }

    /// <summary>Returns the total time for several outlets that are switched in sequence.</summary>
    public PowerOffTime ForOutlets(int outlets) => new(SwitchDuration * outlets, LoginDuration * outlets);

    private static double? ParseSeconds(string? text) =>
        double.TryParse(text?.TrimEnd('s'), NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var value) && value >= 0
            ? Math.Min(Math.Ceiling(value), SecondsMax)
            : null;
}
