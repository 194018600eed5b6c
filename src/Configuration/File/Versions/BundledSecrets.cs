using Membership.Distribution;
using Membership.Links;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Finds the secret files that travel with a configuration file: those that it names in its own directory.</summary>
public static class BundledSecrets
{
    /// <summary>Returns the file with its secrets. A secret that is neither supplied nor on this host is left out.</summary>
    /// <remarks>A secret whose file was deleted keeps its committed content.</remarks>
    /// <exception cref="IOException">A secret file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission to read a secret file was denied.</exception>
    public static BundleContent Collect(ClusterConfiguration file, IReadOnlyDictionary<string, byte[]>? supplied = null)
    {
        Dictionary<string, byte[]> secrets = [];
        foreach (var name in ListNames(file))
        {
            var path = file.ResolvePath(name);
            if ((supplied?.GetValueOrDefault(name) ?? Read(path) ?? InstalledSecrets.FindContent(path)) is { } secret)
                secrets[name] = secret;
        }

        return new BundleContent(file.FileContent, secrets);
    }

    /// <summary>Returns the names of the secrets. Keys, links and the files that control the installation are never among them.</summary>
    public static IEnumerable<string> ListNames(ClusterConfiguration file)
    {
        var directory = new ManagedDirectory(file.FilePath);
        string?[] reserved =
            [file.KeyFile, file.Api.Tls.Key, file.Quorum.Witness?.Tls?.Key, directory.MarkerFile, directory.InstalledVersionFile];
        return FindReferences(YamlReader.Read(file.FileContent, new ConfigurationErrorList(file.FilePath)))
            .Where(static path => path.Length > 0 && !path.Any(char.IsControl))
            .Select(file.ResolvePath)
            .Where(path => Path.GetDirectoryName(path) == directory.Location && !reserved.Contains(path)
                && !path.StartsWith(file.FilePath, StringComparison.Ordinal) && new FileInfo(path).LinkTarget is null)
            .Select(static path => Path.GetFileName(path))
            .Where(static name => name is [not '.', ..])
            .Distinct();
    }

    /// <summary>Returns the paths of the secrets that a node's resources need in the configuration directory or below it.</summary>
    /// <remarks>Other paths are left out, because the daemon's sandbox may hide a file that the keeper can read.</remarks>
    public static IEnumerable<string> ListResourcePaths(ClusterConfiguration file, NodeId node)
    {
        var names = file.Resources.Where(spec => spec.MayRunOn(node)).Select(static spec => spec.ConfiguredName).ToHashSet();
        var root = YamlReader.Read(file.FileContent, new ConfigurationErrorList(file.FilePath));
        return ((YamlLookup.Find(root, "resources") as YamlList)?.Items ?? [])
            .Where(item => YamlLookup.Find(item, "name") is YamlScalar name && names.Contains(name.Text))
            .SelectMany(FindReferences)
            .Select(file.ResolvePath)
            .Where(path => path.StartsWith($"{Path.GetDirectoryName(file.FilePath)}/", StringComparison.Ordinal));
    }

    /// <summary>Reads a secret file. Returns null if it does not exist.</summary>
    public static byte[]? Read(string path) => new FileInfo(path) switch
    {
        { Exists: false } => null,
        { Length: > Bundle.BytesMax } => throw new IOException($"{path} is too large for a secret file."),
        _ => File.ReadAllBytes(path),
    };

    private static IEnumerable<string> FindReferences(YamlNode? node) => node switch
    {
        YamlList list => list.Items.SelectMany(FindReferences),
        YamlMap map => map.Entries.SelectMany(static entry => (entry.Key.Text, entry.Value) switch
        {
            ("secret_file", YamlScalar path) => [path.Text],
            ("secret_files", YamlMap paths) => paths.Entries.Select(static each => (each.Value as YamlScalar)?.Text ?? ""),
            ("parameters" or "environment" or "attributes", _) => FindInValues(entry.Value),   // the operator chooses these keys
            _ => FindReferences(entry.Value),
        }),
        YamlScalar scalar => SecretReferences.ListFiles(scalar.Text),
        _ => [],
    };

    private static IEnumerable<string> FindInValues(YamlNode node) =>
        (node as YamlMap)?.Entries.SelectMany(static entry => FindReferences(entry.Value as YamlScalar)) ?? [];
}
