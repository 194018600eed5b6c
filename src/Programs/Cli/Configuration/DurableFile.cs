using System.Runtime.InteropServices;
using System.Text;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Cli.Configuration;

/// <summary>File operations that a crash leaves complete or undone, and that reach the disk in the order of the calls.</summary>
internal static class DurableFile
{
    private const UnixFileMode DirectoryMode =
        NewFile.PublicMode | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    public static byte[] Read(string file)
    {
        try
        {
            return File.ReadAllBytes(file);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", file), ("detail", error.Message));
        }
    }

    /// <summary>Reads UTF-8 text without its byte order mark.</summary>
    public static string ReadText(string file) => Decode(Read(file));

    public static bool HasContent(string file, ReadOnlySpan<byte> content) => File.Exists(file) && content.SequenceEqual(Read(file));

    public static string Decode(ReadOnlySpan<byte> content) => Encoding.UTF8.GetString(content).TrimStart('\uFEFF');

    public static void Write(string file, string text, UnixFileMode mode) => Write(file, Encoding.UTF8.GetBytes(text), mode);

    public static void Write(string file, byte[] content, UnixFileMode mode) => Change(file, directory =>
        new AtomicFile(file, Durability.PowerLoss)
        {
            Mode = mode,
            TemporaryPath = Path.Combine(directory, $".{Path.GetFileName(file)}.setup"),
        }.Write(content));

    /// <summary>Writes a file with mode 0600. A different earlier content is kept with the suffix <c>.old</c>.</summary>
    public static void WriteSecret(string file, byte[] content)
    {
        if (File.Exists(file) && Read(file) is var earlier && !earlier.SequenceEqual(content))
            Write($"{file}.old", earlier, NewFile.SecretMode);
        Write(file, content, NewFile.SecretMode);
    }

    public static void Delete(string file) => Change(file, _ => File.Delete(file));

    /// <summary>Opens a directory, and creates it if necessary.</summary>
    public static SafeFileHandle OpenDirectory(string directory)
    {
        try
        {
            Directory.CreateDirectory(directory, DirectoryMode);
            var descriptor = FileCalls.Open(directory, FileCalls.DirectoryOnlyFlag | FileCalls.CloseOnExec, 0);
            return descriptor >= 0 ? new(descriptor, ownsHandle: true) : throw new IOException(Marshal.GetLastPInvokeErrorMessage());
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", directory), ("detail", error.Message));
        }
    }

    private static void Change(string file, Action<string> change)
    {
        var directory = Path.GetDirectoryName(file) ?? "/";
        using var handle = OpenDirectory(directory);
        try
        {
            change(directory);
            RandomAccess.FlushToDisk(handle);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", file), ("detail", error.Message));
        }
    }
}
