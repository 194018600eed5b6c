namespace Membership.Settings;

/// <summary>The directory of a node's configuration file, with the files that control <c>mbr config apply</c>.</summary>
/// <param name="ConfigurationFile">The absolute path of the configuration file.</param>
public sealed record ManagedDirectory(string ConfigurationFile)
{
    /// <summary>The name of the file whose presence allows other nodes to replace this node's configuration.</summary>
    public const string MarkerName = "managed";

    /// <summary>The name of the file that holds the <see cref="InstalledVersion"/>. Its mode is 0600.</summary>
    public const string InstalledVersionName = "installed-version";

    /// <summary>The absolute path of the directory.</summary>
    public string Location => Path.GetDirectoryName(ConfigurationFile) ?? "/";

    /// <summary>The absolute path of the marker.</summary>
    public string MarkerFile => Path.Combine(Location, MarkerName);

    /// <summary>The absolute path of the file that holds the <see cref="InstalledVersion"/>.</summary>
    public string InstalledVersionFile => Path.Combine(Location, InstalledVersionName);

    /// <summary>The absolute path of the file that exists until <c>mbr cluster init</c> or <c>join</c> has completed.</summary>
    public string UnfinishedSetupFile => $"{ConfigurationFile}.unfinished";

    /// <summary>Whether the marker exists. The keeper also checks the marker's owner before it writes anything.</summary>
    public bool IsManaged => File.Exists(MarkerFile);

    /// <summary>Reads the installed version. Returns null if the file is missing or damaged, which leads to a new installation.</summary>
    public InstalledVersion? ReadInstalledVersion() =>
        File.Exists(InstalledVersionFile) ? InstalledVersion.Parse(File.ReadAllText(InstalledVersionFile)) : null;
}
