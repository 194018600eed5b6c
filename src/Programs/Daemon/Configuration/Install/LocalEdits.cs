using Membership.Configuration;

namespace Membership.Daemon.Configuration.Install;

/// <summary>Compares a proposed version with the files in a managed node's configuration directory. Thread-safe.</summary>
internal sealed class LocalEdits(ConfigurationDriver driver)
{
    private ConfigurationFiles Files => driver.Files;

    /// <summary>Returns true if the configuration file was changed or deleted after it was installed. Throws if that is unknown.</summary>
    public bool IsFileEdited() => Files.ReadContent() is null || driver.Inspect().IsFileEdited;

    /// <inheritdoc cref="ConfigurationFiles.ListEditedSecrets"/>
    public IEnumerable<string> ListEditedSecrets() => Files.ListEditedSecrets();

    /// <summary>Returns the path of a file that was edited by hand and that the content would replace, or null.</summary>
    public string? FindEditReplacedBy(BundleContent content)
    {
        if (Files.ReadContent()?.SequenceEqual(content.File) == false && IsFileEdited()) return Files.Directory.ConfigurationFile;

        // Before the first installation, any secret that differs is this node's own.
        var previous = Files.ReadInstalledSecrets();
        return Files.ListDifferingSecrets(content.Secrets)
            .FirstOrDefault(each => each.Local?.SequenceEqual(previous.GetValueOrDefault(Path.GetFileName(each.Path)) ?? []) == false).Path;
    }

    /// <summary>Returns true if installing the content would write any file.</summary>
    public bool DiffersFrom(BundleContent content) =>
        Files.ReadContent()?.SequenceEqual(content.File) != true || Files.ListDifferingSecrets(content.Secrets).Any();
}
