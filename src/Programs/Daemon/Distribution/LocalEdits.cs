using Membership.Configuration;
using Membership.Daemon.Reconfiguration;
using Membership.Settings;

namespace Membership.Daemon.Distribution;

/// <summary>Finds the files in a managed node's configuration directory that differ from the installed version. Thread-safe.</summary>
internal sealed class LocalEdits(ConfigurationSource source, BundleStore store, ConfigurationReloader reload)
{
    private Tuple<string?, BundleContent?>? _installed;

    private ManagedDirectory Directory => source.Directory;

    /// <summary>Returns true if the configuration file was changed or deleted after it was installed.</summary>
    public bool IsFileEdited() => ReadFile() is not { } file || IsEdited(file);

    /// <summary>Returns the paths of the secrets that were changed after they were installed. A missing secret is not an edit.</summary>
    public IEnumerable<string> ListEditedSecrets() =>
        ListDifferingSecrets(ReadInstalledSecrets()).Where(static each => each.Local is not null).Select(static each => each.Path);

    /// <summary>Returns the path of an edited file, or null.</summary>
    public string? FindPendingEdit() => IsFileEdited() ? Directory.ConfigurationFile : ListEditedSecrets().FirstOrDefault();

    /// <summary>Returns the path of a file that was edited by hand and that the content would replace, or null.</summary>
    public string? FindEditReplacedBy(BundleContent content)
    {
        if (ReadFile() is { } file && !file.SequenceEqual(content.File) && IsEdited(file)) return Directory.ConfigurationFile;

        // Before the first installation, any secret that differs is this node's own.
        var previous = ReadInstalledSecrets();
        return ListDifferingSecrets(content.Secrets)
            .FirstOrDefault(each => each.Local?.SequenceEqual(previous.GetValueOrDefault(Path.GetFileName(each.Path)) ?? []) == false).Path;
    }

    /// <summary>Returns true if installing the content would write any file.</summary>
    public bool DiffersFrom(BundleContent content) =>
        ReadFile()?.SequenceEqual(content.File) != true || ListDifferingSecrets(content.Secrets).Any();

    private IEnumerable<(string Path, byte[]? Local)> ListDifferingSecrets(IReadOnlyDictionary<string, byte[]> secrets) =>
        from secret in secrets
        let path = Path.Combine(Directory.Location, secret.Key)
        let local = BundledSecrets.Read(path)
        where local?.SequenceEqual(secret.Value) != true
        select (path, local);

    /// <summary>Every status reads them, so they are loaded once for each version.</summary>
    private IReadOnlyDictionary<string, byte[]> ReadInstalledSecrets()
    {
        var digest = source.Installed?.BundleDigest;
        if (Volatile.Read(ref _installed) is not { Item2: not null } cached || cached.Item1 != digest)
            Volatile.Write(ref _installed, cached = new(digest, store.LoadContent(digest)));
        return cached.Item2?.Secrets ?? new Dictionary<string, byte[]>();
    }

    private byte[]? ReadFile() => File.Exists(Directory.ConfigurationFile) ? YamlReader.ReadFile(Directory.ConfigurationFile) : null;

    // Before the first installation, the file counts as edited if it has changed since the daemon loaded it.
    private bool IsEdited(byte[] file) =>
        InstalledVersion.DigestOf(file) != (source.Installed?.FileDigest ?? InstalledVersion.DigestOf(reload.LastValidFile.FileContent));
}
