using Membership.Cpg;

namespace Membership.Configuration;

// Parses the telemetry section.
public sealed partial class ConfigurationReader
{
    private TelemetryConfiguration ReadTelemetry(YamlMapBinder file)
    {
        const string Remedy = "Use a value such as telemetry: { otlp: \"http://127.0.0.1:4317\" }, or delete the line.";
        var fallback = TelemetryConfiguration.Default;
        if (file.ReadSection("telemetry", Remedy) is not { } map) return fallback;
        var collector = ReadOtlpCollectorUri(map);
        return new TelemetryConfiguration(
            collector,
            map.ReadEnum<OtlpProtocol>("protocol", TelemetryConfiguration.GetDefaultProtocol(collector)),
            map.ReadDuration("interval"),
            map.ReadFlag("traces"),
            ReadMonitoredGroups(map))
        { IsInFile = (map.Find("protocol") is not null, map.Find("interval") is not null, map.Find("traces") is not null) };
    }

    private static Uri? ReadOtlpCollectorUri(YamlMapBinder map)
    {
        const string Form = "the URL of an OTLP collector";
        const string Remedy = "Example: http://127.0.0.1:4317.";
        if (map.ReadString("otlp", Form, Remedy) is not { } text) return null;
        if (!Uri.TryCreate(text, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https") || uri.Query.Length > 0
            || uri.Fragment.Length > 0
            // 010.0.0.1 would be 8.0.0.1.
            || (uri.HostNameType == UriHostNameType.IPv4 && !text.Contains(uri.Host, StringComparison.Ordinal)))
            map.AddError("otlp", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        else if (uri.UserInfo.Length > 0)
            map.AddError(
                "otlp",
                "contains a user name or password, which must not be stored in this file. "
                + "Use a local collector that adds the credentials.");
        else return uri;
        return null;
    }

    private List<string> ReadMonitoredGroups(YamlMapBinder map)
    {
        const string Remedy = "Use the name of a process group.";
        List<string> names = [];
        foreach (var (name, at, path) in map.ReadStrings(
            "groups", "Use a list of names, such as groups: [orders].", "the name of a group", Remedy))
        {
            if (GroupName.Validate(name) is { } error)
                _errors.Add(at, path, $"is {Printable.Quote(name)}, which is not a valid group name: {error}. {Remedy}");
            else if (names.Contains(name))
                _errors.Add(at, path, $"is {Printable.Quote(name)}, which is already in the list. Delete the duplicate.");
            else names.Add(name);
        }
        if (names.Count > ApiKeys.MonitoredGroupsMax)
            map.AddError(
                "groups",
                $"has {names.Count} names, above the maximum of {ApiKeys.MonitoredGroupsMax}. "
                + "List only the groups that you need to monitor.");
        return names;
    }
}
