using System.Text;

namespace Membership.Cli.Run;

/// <summary>Creates new files. Never overwrites an existing file, and deletes the new one if the write fails.</summary>
internal static class NewFile
{
    /// <summary>Mode 0600, for secrets: only the owner can read and write.</summary>
    public const UnixFileMode SecretMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Mode 0644: all users can read.</summary>
    public const UnixFileMode PublicMode = SecretMode | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    /// <summary>Creates <paramref name="file"/> with the given text and mode, and flushes it to disk before returning.</summary>
    public static void Write(string file, string text, UnixFileMode mode) => Write(file, Encoding.UTF8.GetBytes(text), mode);

    /// <summary>Creates <paramref name="file"/> with the given bytes and mode, and flushes it to disk before returning.</summary>
    public static void Write(string file, ReadOnlySpan<byte> content, UnixFileMode mode)
    {
        try
        {
            using var stream = Create(file, mode);
            try
            {
                stream.Write(content);
                stream.Flush(flushToDisk: true);
            }
            catch (IOException)
            {
                File.Delete(file); // A truncated key file is worse than a missing one.
                throw;
            }
        }
        catch (IOException) when (File.Exists(file))
        {
            throw new CliException(ErrorCatalogue.FileExists, ("file", file));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", file), ("detail", error.Message));
        }
    }

    private static FileStream Create(string file, UnixFileMode mode)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, Share = FileShare.None };
        if (!OperatingSystem.IsWindows())
            options.UnixCreateMode = mode;
        return new FileStream(file, options);
    }
}
