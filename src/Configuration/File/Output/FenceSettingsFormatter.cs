using System.Text.Json.Nodes;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Formats a node's effective fence devices and watchdog. The values of secret parameters are hidden.</summary>
public static class FenceSettingsFormatter
{
    /// <summary>
    /// Formats the fence devices as one line, joining the devices of a level with + and the levels with "else". Returns "none" if there are
    /// no devices.
    /// </summary>
    public static string Format(NodeConfiguration node) =>
        node.FencingLevels.Count == 0
            ? "none"
            : string.Join(" else ", node.FencingLevels.Select(static level => string.Join(" + ", level.Select(Format))));

    /// <summary>Formats the watchdog as one line. Returns "none" if there is no watchdog.</summary>
    public static string FormatWatchdog(NodeConfiguration node) =>
        node.Watchdog is { } watchdog ? $"{Printable.Escape(watchdog.Device)}{(watchdog.IsTrusted ? " trusted" : "")}" : "none";

    /// <summary>Returns the fencing levels as JSON.</summary>
    public static JsonArray ToJson(NodeConfiguration node) =>
        new([.. node.FencingLevels.Select(static level => new JsonArray([.. level.Select(static device => new JsonObject
        {
            ["agent"] = device.Agent,
            ["parameters"] = new JsonObject(
                device.Parameters.Select(static each => new KeyValuePair<string, JsonNode?>(each.Key, HideIfSecret(each.Key, each.Value)))),
            ["secret_file"] = device.SecretFile,
            ["secret_files"] = new JsonObject(
                device.SecretFiles.Select(static each => new KeyValuePair<string, JsonNode?>(each.Key, each.Value))),
            ["off_within_ms"] = device.OffWithin.TotalMilliseconds,
            ["after"] = device.StaysOff ? "off" : "on",
        })]))]);

    /// <summary>Returns the watchdog as JSON, or null if there is no watchdog.</summary>
    public static JsonObject? WatchdogToJson(NodeConfiguration node) =>
        node.Watchdog is { } watchdog ? new JsonObject { ["device"] = watchdog.Device, ["trusted"] = watchdog.IsTrusted } : null;

    private static string Format(FenceDevice device)
    {
        var parameters = string.Concat(
            device.Parameters.Select(
                static each => $" {Printable.Escape(each.Key)}={Printable.Quote(HideIfSecret(each.Key, each.Value))}"));
        var secret = device.SecretFile is { } file ? $" secret_file {Printable.Quote(file)}" : "";
        secret += string.Concat(
            device.SecretFiles.Select(static each => $" secret_files.{Printable.Escape(each.Key)} {Printable.Quote(each.Value)}"));
        return $"{Printable.Escape(device.Agent)}{parameters}{secret} off_within {Units.Format(device.OffWithin)} after "
            + $"{(device.StaysOff ? "off" : "on")}";
    }

    private static string HideIfSecret(string name, string value) =>
        InlineSecrets.IsSecretName(name) ? InlineSecrets.Placeholder : InlineSecrets.Redact(value);
}
