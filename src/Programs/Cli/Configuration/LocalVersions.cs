using Membership.Configuration;
using Membership.Settings;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>The versions of the managed configuration on this node's disk.</summary>
internal sealed record LocalVersions(ManagedDirectory Files, string StateDirectory)
{
    public const string DefaultStateDirectory = "/var/lib/membership";

    /// <summary>The daemon uses this subdirectory if other users can write to its state directory.</summary>
    public const string PrivateSubdirectory = "node";

    private string Location =>
        Path.Join(StateDirectory, PrivateSubdirectory) is var inner && Directory.Exists(inner) ? inner : StateDirectory;

    /// <summary>Returns the files of a running daemon.</summary>
    public static LocalVersions Of(ManagedConfiguration state) =>
        new(new ManagedDirectory(state.File), state.StateDirectory.Length > 0 ? state.StateDirectory : DefaultStateDirectory);

    /// <summary>Decides whether the daemon starts from the configuration directory, or from the committed version.</summary>
    public void SetStartsFromFile(bool startsFromFile)
    {
        if (!Directory.Exists(Location))
            throw new CliException(
                ErrorCatalogue.CannotWriteFile, ("file", Location),
                ("detail", "it does not exist; name the state directory with --state-dir"));
        var marker = Path.Join(Location, BundleDirectory.LocalStartMarker);
        if (startsFromFile) DurableFile.Write(marker, "", NewFile.SecretMode);
        else DurableFile.Delete(marker);
    }

    /// <summary>Returns what the daemon would report, as far as the files tell it.</summary>
    public ManagedConfiguration ReadState() => Read(store =>
    {
        // The record in the configuration directory may come from a backup.
        var installed = Files.ReadInstalledVersion();
        if (store.ListVersions() is [var newest, ..] && newest.Number > installed?.Version
            && store.LoadContent(newest.Digest) is { } bundle)
            installed = new InstalledVersion(newest.Number, newest.Digest, InstalledVersion.DigestOf(bundle.File));
        return new ManagedConfiguration
        {
            Managed = Files.IsManaged,
            File = Files.ConfigurationFile,
            StateDirectory = StateDirectory,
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

    private T Read<T>(Func<BundleDirectory, T> read)
    {
        try
        {
            return read(new BundleDirectory(Location));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", StateDirectory), ("detail", error.Message));
        }
    }
}
