using Membership.Configuration;
using Membership.Settings;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>The versions of the managed configuration on this node's disk.</summary>
internal sealed record LocalVersions(ManagedDirectory Files, string StateDirectory)
{
    public const string DefaultStateDirectory = "/var/lib/membership";

    /// <summary>Returns what the daemon would report, as far as the files tell it.</summary>
    public ManagedConfiguration ReadState() => Read(store =>
    {
        var installed = Files.ReadInstalledVersion();
        return new ManagedConfiguration
        {
            Managed = Files.IsManaged,
            File = Files.ConfigurationFile,
            InstalledVersion = installed?.Version ?? 0,
            Edited = installed is not null && (!File.Exists(Files.ConfigurationFile)
                || InstalledVersion.DigestOf(File.ReadAllBytes(Files.ConfigurationFile)) != installed.FileDigest),
            Stored =
            {
                store.ListVersions().Where(static each => each.Number > 0).Select(static each => new BundleVersion
                {
                    Version = each.Number,
                    Digest = each.Digest,
                    Author = each.Author,
                    StoredUnixMs = each.StoredAt.ToUnixTimeMilliseconds(),
                }),
            },
        };
    });

    /// <summary>Returns the files of a version, or null if this node lacks it.</summary>
    public BundleContent? Find(ulong version) =>
        Read(store => store.LoadContent(store.ListVersions().FirstOrDefault(each => each.Number == version)?.Digest));

    // The daemon uses a subdirectory if other users can write to its state directory.
    private T Read<T>(Func<BundleDirectory, T> read)
    {
        try
        {
            var inner = Path.Join(StateDirectory, "node");
            return read(new BundleDirectory(Directory.Exists(inner) ? inner : StateDirectory));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", StateDirectory), ("detail", error.Message));
        }
    }
}
