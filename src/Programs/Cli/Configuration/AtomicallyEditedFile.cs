using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Membership.Linux;

namespace Membership.Cli.Configuration;

/// <summary>
/// A text file that is replaced atomically, preserving its owner, mode, byte order mark and any symbolic link that points to it.
/// </summary>
internal sealed class AtomicallyEditedFile
{
    /// <summary>The size of the largest configuration file that the daemon accepts, in bytes.</summary>
    private const int BytesMax = 1024 * 1024;

    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    private readonly string _name;
    private readonly string _resolvedPath;
    private readonly byte[] _bytes;
    private readonly bool _hasByteOrderMark;

    private AtomicallyEditedFile(string name, string resolvedPath, byte[] bytes)
    {
        (_name, _resolvedPath, _bytes) = (name, resolvedPath, bytes);
        _hasByteOrderMark = bytes.AsSpan().StartsWith(Encoding.UTF8.Preamble);
        Text = Utf8.GetString(bytes.AsSpan(_hasByteOrderMark ? Encoding.UTF8.Preamble.Length : 0));
    }

    /// <summary>The file's content, without the byte order mark.</summary>
    public string Text { get; }

    /// <summary>Reads a UTF-8 file for editing, following symbolic links.</summary>
    public static AtomicallyEditedFile Read(string name)
    {
        try
        {
            var resolvedPath = File.ResolveLinkTarget(name, returnFinalTarget: true)?.FullName ?? Path.GetFullPath(name);
            return new AtomicallyEditedFile(name, resolvedPath, ReadBytes(resolvedPath));
        }
        catch (DecoderFallbackException)
        {
            throw new CliException(ErrorCatalogue.CannotEditConfiguration, ("file", name), ("problem", "it is not valid UTF-8"));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", name), ("detail", error.Message));
        }
    }

    /// <summary>Reads a configuration file, or a pipe, without decoding it.</summary>
    public static byte[] ReadContent(string name)
    {
        try
        {
            return ReadBytes(name);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", name), ("detail", error.Message));
        }
    }

    /// <summary>Encodes the text as it would be written to this file, with a byte order mark if the original has one.</summary>
    public byte[] Encode(string text) => [.. _hasByteOrderMark ? Encoding.UTF8.Preamble : [], .. Utf8.GetBytes(text)];

    /// <summary>
    /// Atomically replaces the file with the given text, flushed to disk. Throws if the file has changed since it was read.
    /// </summary>
    public void Replace(string text)
    {
        var temporaryPath = Path.Combine(
            Path.GetDirectoryName(_resolvedPath)!,
            $".{Path.GetFileName(_resolvedPath)}.{RandomNumberGenerator.GetHexString(8, lowercase: true)}");
        try
        {
            new AtomicFile(_resolvedPath, Durability.PowerLoss)
            {
                TemporaryPath = temporaryPath,
                Mode = AtomicFile.OwnerOnly,
                BeforeRename = PrepareReplacement,
            }.Write(Encode(text));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", _name), ("detail", error.Message));
        }
    }

    // The temporary file has mode 0600 until it is given the owner, the group and their permissions of the file that it replaces.
    private void PrepareReplacement(FileStream stream)
    {
        var file = stream.Name;
        var (owner, temporaryOwner) = (GetOwner(_resolvedPath), GetOwner(file));
        if (owner != temporaryOwner && FileCalls.ChangeOwner(file, owner.User, owner.Group) != 0)
            throw new UnauthorizedAccessException(
                $"it is owned by user {owner.User} and group {owner.Group}, and only root can preserve that ownership");
        File.SetUnixFileMode(stream.SafeFileHandle, File.GetUnixFileMode(_resolvedPath) & ~PrivateFile.OthersAccess);
        stream.Flush(flushToDisk: true);   // keeps the time between the comparison and the rename short
        if (!ReadBytes(_resolvedPath).AsSpan().SequenceEqual(_bytes))
            throw new CliException(ErrorCatalogue.FileChangedConcurrently, ("file", _name));
    }

    private static byte[] ReadBytes(string resolvedPath)
    {
        using var stream = File.OpenRead(resolvedPath);
        var bytes = new byte[BytesMax + 1];
        var length = stream.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        return length <= BytesMax
            ? bytes[..length]
            : throw new IOException($"it is larger than {BytesMax} bytes, the limit for a configuration file");
    }

    private static (uint User, uint Group) GetOwner(string file)
    {
        const int AtCurrentDirectory = -100;
        const uint UserAndGroup = 0x18;
        // Struct statx has the same layout on every architecture. uid and gid follow mask, blksize, attributes and nlink.
        Span<byte> buffer = stackalloc byte[256];
        return FileCalls.Statx(AtCurrentDirectory, file, 0, UserAndGroup, buffer) == 0
            ? (BitConverter.ToUInt32(buffer[20..]), BitConverter.ToUInt32(buffer[24..]))
            : throw new IOException(Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError()));
    }
}
