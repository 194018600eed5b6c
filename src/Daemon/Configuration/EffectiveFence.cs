using System.Text.Json.Nodes;

namespace Membership.Daemon.Configuration;

/// <summary>Formats a node's effective fence devices and watchdog. The values of secret parameters are hidden.</summary>
internal static class EffectiveFence
{
    private const string Hidden = "(hidden)";

    /// <summary>Formats the fence devices as one line, joining the devices of a level with + and the levels with "else". Returns "none" if there are no devices.</summary>
    public static string Text(NodeConfiguration node) => node.Fence.Count == 0 ? "none" : string.Join(" else ", node.Fence.Select(static level => string.Join(" + ", level.Select(Text))));

    /// <summary>Formats the watchdog as one line. Returns "none" if there is no watchdog.</summary>
    public static string WatchdogText(NodeConfiguration node) => node.Watchdog is { } watchdog ? $"{Printable.Text(watchdog.Device)}{(watchdog.IsTrusted ? " trusted" : "")}" : "none";

    /// <summary>Returns the fencing levels as JSON.</summary>
    public static JsonArray Json(NodeConfiguration node) => new([.. node.Fence.Select(static level => new JsonArray([.. level.Select(static device => new JsonObject
    {
        ["agent"] = device.Agent,
        ["parameters"] = new JsonObject(device.Parameters.Select(static each => new KeyValuePair<string, JsonNode?>(each.Key, Shown(each.Key, each.Value)))),
        ["secret_file"] = device.SecretFile,
        ["secret_files"] = new JsonObject(
            device.SecretFiles.Select(static each => new KeyValuePair<string, JsonNode?>(each.Key, each.Value))),
        ["off_within_ms"] = device.OffWithin.TotalMilliseconds,
        ["after"] = device.StaysOff ? "off" : "on",
    })]))]);

    /// <summary>Returns the watchdog as JSON, or null if there is no watchdog.</summary>
    public static JsonObject? WatchdogJson(NodeConfiguration node) => node.Watchdog is { } watchdog ? new JsonObject { ["device"] = watchdog.Device, ["trusted"] = watchdog.IsTrusted } : null;

    private static string Text(FenceDevice device)
    {
        var parameters = string.Concat(device.Parameters.Select(static each => $" {Printable.Text(each.Key)}={Printable.Value(Shown(each.Key, each.Value))}"));
        var secret = device.SecretFile is { } file ? $" secret_file {Printable.Value(file)}" : "";
        secret += string.Concat(
            device.SecretFiles.Select(static each => $" secret_files.{Printable.Text(each.Key)} {Printable.Value(each.Value)}"));
        return $"{Printable.Text(device.Agent)}{parameters}{secret} off_within {Units.Text(device.OffWithin)} after {(device.StaysOff ? "off" : "on")}";
    }

    private static string Shown(string name, string value) => FenceAgents.IsSecret(name) ? Hidden : value;
}
