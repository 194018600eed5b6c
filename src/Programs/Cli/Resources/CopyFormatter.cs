using System.Globalization;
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

    private static string FormatSize(ulong bytes) => bytes < 10 * Kibibyte * Kibibyte
        ? string.Create(CultureInfo.InvariantCulture, $"{(bytes + Kibibyte - 1) / Kibibyte} KiB")
        : string.Create(CultureInfo.InvariantCulture, $"{bytes / (Kibibyte * Kibibyte)} MiB");
}
