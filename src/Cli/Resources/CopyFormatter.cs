using System.Globalization;
using System.Text.Json;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Formats the role, the sync state and the lag of one copy of a resource with roles.</summary>
internal static class CopyFormatter
{
    private const ulong Kibibyte = 1024;

    /// <summary>Returns a summary such as <c>secondary, catching up, 40 %</c>. Empty if nothing is known.</summary>
    public static string FormatSummary(CopyStatus copy)
    {
        string[] parts =
        [
            copy.Role == CopyRole.Unspecified ? "" : KebabCaseEnumNames.Format(copy.Role),
            copy.SyncState == CopySyncState.Unspecified ? "" : KebabCaseEnumNames.Format(copy.SyncState).Replace('-', ' '),
            copy.HasProgress ? string.Create(CultureInfo.InvariantCulture, $"{copy.Progress} %") : "",
            copy.LagBytes > 0 && !copy.HasProgress ? $"{FormatSize(copy.LagBytes)} behind" : "",
            copy.ReplayLagBytes > copy.LagBytes ? $"replay {FormatSize(copy.ReplayLagBytes)} behind" : "",
            copy.PendingRestart ? "pending restart" : "",
            copy.HasScore ? string.Create(CultureInfo.InvariantCulture, $"score {copy.Score}") : "",
        ];
        return string.Join(", ", parts.Where(static part => part.Length > 0));
    }

    /// <summary>Returns the summary, followed by the position and the detail.</summary>
    public static string Describe(CopyStatus copy) =>
        string.Join("; ", new[] { FormatSummary(copy), copy.Position, copy.Detail.TrimEnd('.') }.Where(static part => part.Length > 0));

    public static TextStyle GetTextStyle(CopyStatus copy) => copy.SyncState switch
    {
        CopySyncState.InSync => TextStyle.Good,
        CopySyncState.CatchingUp or CopySyncState.Outdated => TextStyle.Warning,
        CopySyncState.Diverged => TextStyle.Bad,
        _ => TextStyle.Normal,
    };

    /// <summary>Writes the object <c>copy</c> into the current JSON object. Values that are not known are left out.</summary>
    public static void WriteObject(Utf8JsonWriter json, CopyStatus copy)
    {
        json.WriteStartObject("copy");
        if (copy.Role != CopyRole.Unspecified) json.WriteString("role", KebabCaseEnumNames.Format(copy.Role));
        if (copy.SyncState != CopySyncState.Unspecified) json.WriteString("sync_state", KebabCaseEnumNames.Format(copy.SyncState));
        if (copy.HasLagBytes) json.WriteNumber("lag_bytes", copy.LagBytes);
        if (copy.HasReplayLagBytes) json.WriteNumber("replay_lag_bytes", copy.ReplayLagBytes);
        if (copy.PendingRestart) json.WriteBoolean("pending_restart", true);
        if (copy.HasProgress) json.WriteNumber("progress", copy.Progress);
        if (copy.HasScore) json.WriteNumber("score", copy.Score);
        json.WriteString("position", copy.Position);
        json.WriteString("detail", copy.Detail);
        json.WriteEndObject();
    }

    private static string FormatSize(ulong bytes) => bytes < 10 * Kibibyte * Kibibyte
        ? string.Create(CultureInfo.InvariantCulture, $"{(bytes + Kibibyte - 1) / Kibibyte} KiB")
        : string.Create(CultureInfo.InvariantCulture, $"{bytes / (Kibibyte * Kibibyte)} MiB");
}
