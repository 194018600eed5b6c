using Membership.ResourceTypes;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: systemd</c>.</summary>
internal sealed class SystemdReader() : ResourceReader(Table)
{
    /// <summary>The maximum length of a unit name that systemd accepts.</summary>
    private const int UnitNameLengthMax = 255;

    /// <summary>
    /// The suffixes of systemd units that can be started and stopped. As in systemctl, a name without a suffix means a service.
    /// </summary>
    private static readonly string[] UnitSuffixes =
        [".service", ".socket", ".mount", ".automount", ".swap", ".target", ".path", ".timer", ".slice", ".scope"];

    private static readonly KeySection Table = new(NameOf<SystemdSettings>(),
    [
        new("unit", AnyText)
        {
            Meaning = "The unit. Only the cluster may start it, so do not enable it unless the resource is exclusive.",
            IsRequired = true,
            RangeText = "a unit name as for `systemctl`",
        },
        .. SharedKeys.Checks,
    ])
    {
        Summary = "a systemd unit",
        Example = """{ "unit": "nginx" }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        var (unit, checks) = (ReadUnit(map), CheckSettingsReader.ReadForService(map));
        return SettingsJson.Write(new SystemdSettings(unit, checks.IntervalMs, checks.TimeoutMs, checks.StartTimeoutMs, checks.Health));
    }

    public override string? AdviseOn(string foreignKey) =>
        foreignKey is "user" or "group" ? "Set User= and Group= in the unit instead." : null;

    private static string ReadUnit(YamlMapBinder map)
    {
        const string Remedy = "Example: unit: nginx.service.";
        map.Require("unit", Remedy);
        if (map.ReadString("unit", "a systemd unit name", Remedy) is not { } unit) return "";
        var isUnit = unit.Length is >= 1 and <= UnitNameLengthMax && char.IsAsciiLetterOrDigit(unit[0])
            && unit.All(static c => char.IsAsciiLetterOrDigit(c) || c is ':' or '-' or '_' or '.' or '\\' or '@');
        if (!isUnit) map.AddError("unit", $"is {Printable.Quote(unit)}, but must be a systemd unit name. {Remedy}");
        return UnitSuffixes.Any(suffix => unit.EndsWith(suffix, StringComparison.Ordinal)) ? unit : $"{unit}.service";
    }
}
