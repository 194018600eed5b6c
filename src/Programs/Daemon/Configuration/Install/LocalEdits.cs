using Membership.Configuration;
using Membership.Settings;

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
    public string? FindEditReplacedBy(BundleContent content) =>
        Files.ReadContent() is { } local && !VersionStamp.HaveSameContent(local, content.File) && IsFileEdited()
            ? Files.Directory.ConfigurationFile
            : ListSecretEditsReplacedBy(content).FirstOrDefault().Path;

    /// <summary>Returns the secrets to install, preceded by a copy of each edited one that they replace.</summary>
    public Dictionary<string, byte[]> AddCopiesOfEdits(BundleContent content) => ListSecretEditsReplacedBy(content)
        .Select(static each => KeyValuePair.Create(InstalledVersion.NameCopy(Path.GetFileName(each.Path), each.Local), each.Local))
        .UnionBy(content.Secrets, static each => each.Key).ToDictionary();

    /// <summary>Returns true if a secret has another content in the configuration directory, or none.</summary>
    public bool Differs(string name, byte[] secret) => Files.ListDifferingSecrets(new Dictionary<string, byte[]> { [name] = secret }).Any();

    /// <summary>Returns true if installing the content would write any file.</summary>
    public bool DiffersFrom(BundleContent content) =>
        Files.ReadContent()?.SequenceEqual(content.File) != true || Files.ListDifferingSecrets(content.Secrets).Any();

    /// <summary>Before the first installation, any secret that differs is this node's own.</summary>
    private IEnumerable<(string Path, byte[] Local)> ListSecretEditsReplacedBy(BundleContent content)
    {
        var previous = Files.ReadInstalledSecrets();
        foreach (var (path, local) in Files.ListDifferingSecrets(content.Secrets))
        {
            if (local?.SequenceEqual(previous.GetValueOrDefault(Path.GetFileName(path)) ?? []) == false) yield return (path, local);
        }
    }
}
