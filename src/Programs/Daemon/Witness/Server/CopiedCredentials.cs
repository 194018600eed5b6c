using Membership.Grpc.Tls;
using Membership.Linux;

namespace Membership.Daemon.Witness.Server;

/// <summary>
/// Lets a witness without privileges use files that only root can read. Its unit first runs a step as root that copies them into the unit's
/// runtime directory.
/// </summary>
internal static class CopiedCredentials
{
    private static string? Location => Environment.GetEnvironmentVariable("RUNTIME_DIRECTORY");

    /// <summary>Copies the configuration and its TLS files, and gives them to the owner of the runtime directory.</summary>
    /// <exception cref="DaemonStartException">A file cannot be copied.</exception>
    public static int CopyAll(string configurationFile)
    {
        if (Location is not { } directory || FileStatus.Read(directory) is not { Owner: var owner })
            throw new DaemonStartException(
                ExitCode.Usage, "--copy-credentials needs a directory in $RUNTIME_DIRECTORY, which systemd sets.");
        var tls = WitnessServerConfiguration.ReadFile(configurationFile).Tls;
        foreach (var file in (string[])[configurationFile, tls.Authorities, tls.Certificate, tls.Key])
        {
            try
            {
                new AtomicFile(GetCopy(directory, file), Durability.PowerLoss)
                {
                    Mode = AtomicFile.OwnerOnly,
                    BeforeRename = copy => SetOwner(copy, owner),
                }.Write(File.ReadAllBytes(file));
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                throw new DaemonStartException(ExitCode.Configuration, $"{file}: cannot be copied for the witness: {error.Message}");
            }
        }

        return ExitCode.Ok;
    }

    public static TlsFiles ChooseReadable(TlsFiles files) => new()
    {
        Authorities = ChooseReadable(files.Authorities),
        Certificate = ChooseReadable(files.Certificate),
        Key = ChooseReadable(files.Key),
    };

    /// <summary>Returns the file itself if this process can read it, so that a change is noticed without a reload; else its copy.</summary>
    public static string ChooseReadable(string file)
    {
        if (Location is not { } directory || !File.Exists(GetCopy(directory, file))) return file;
        try
        {
            File.OpenHandle(file).Dispose();
            return file;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return GetCopy(directory, file);
        }
    }

    private static string GetCopy(string directory, string file) => Path.Join(directory, Uri.EscapeDataString(Path.GetFullPath(file)));

    // By the descriptor, because the directory's owner could replace the name with a link.
    private static void SetOwner(FileStream file, uint owner)
    {
        if (FileCalls.ChangeOwner($"/proc/self/fd/{file.SafeFileHandle.DangerousGetHandle()}", owner, uint.MaxValue) != 0)
            throw new IOException(Libc.Describe(Libc.Errno));
    }
}
