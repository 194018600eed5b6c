using System.Globalization;

namespace Membership.Settings;

/// <summary>The directory of a node's configuration file, with the files that control <c>mbr config apply</c>.</summary>
/// <param name="ConfigurationFile">The absolute path of the configuration file.</param>
public sealed record ManagedDirectory(string ConfigurationFile)
{
    /// <summary>The name of the file whose presence allows other nodes to replace this node's configuration.</summary>
    public const string MarkerName = "managed";

    /// <summary>The name of the file that holds the <see cref="InstalledVersion"/>. Its mode is 0600.</summary>
    public const string InstalledVersionName = "installed-version";

    private const string BackupLabel = "Restored from the backup of ";

    /// <summary>The absolute path of the directory.</summary>
    public string Location => Path.GetDirectoryName(ConfigurationFile) ?? "/";

    /// <summary>The absolute path of the marker.</summary>
    public string MarkerFile => Path.Combine(Location, MarkerName);

    /// <summary>The absolute path of the file that holds the <see cref="InstalledVersion"/>.</summary>
    public string InstalledVersionFile => Path.Combine(Location, InstalledVersionName);

    /// <summary>The absolute path of the file that holds the <see cref="InstalledSecrets"/>. Its mode is 0600.</summary>
    public string InstalledSecretsFile => Path.Combine(Location, InstalledSecrets.FileName);

    /// <summary>The absolute path of the file that exists until <c>mbr cluster init</c> or <c>join</c> has completed.</summary>
    public string UnfinishedSetupFile => $"{ConfigurationFile}.unfinished";

    /// <summary>Whether the marker exists. The keeper also checks the marker's owner before it writes anything.</summary>
    public bool IsManaged => File.Exists(MarkerFile);

    /// <summary>Returns the content of the marker.</summary>
    /// <param name="backup">The date of the backup from which the node is restored, or null.</param>
    public static string FormatMarker(DateTimeOffset? backup) =>
        "The cluster writes the configuration in this directory. To opt out, run: mbr cluster unmanage\n"
        + (backup is { } date ? string.Create(CultureInfo.InvariantCulture, $"{BackupLabel}{date:O}\n") : "");

    /// <summary>Returns the date of the backup from which the node was restored. Null if there was none, or if that is unknown.</summary>
    public DateTimeOffset? ReadBackupDate()
    {
        try
        {
            return File.ReadAllText(MarkerFile).Split(BackupLabel) is [_, var text]
                && DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out var date) ? date : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Reads the installed version. Returns null if the file is missing or damaged, which leads to a new installation.</summary>
    public InstalledVersion? ReadInstalledVersion() =>
        File.Exists(InstalledVersionFile) ? InstalledVersion.Parse(File.ReadAllText(InstalledVersionFile)) : null;
}
