using System.Text.Json.Nodes;

namespace Membership.Daemon.Configuration.ResourceTypes;

/// <summary>Parses the keys of <c>type: ocf</c> into the settings that the keeper reads.</summary>
internal static class OcfSettingsReader
{
    public static readonly string[] Keys = [.. SharedResourceKeys.CheckKeys];

    public static JsonObject Read(ConfigurationErrorList errors, YamlMapBinder map)
    {
        var settings = SharedResourceKeys.ReadEnvironment(errors, map);
        SharedResourceKeys.ReadServiceTimeouts(map, settings);
        return settings;
    }
}
