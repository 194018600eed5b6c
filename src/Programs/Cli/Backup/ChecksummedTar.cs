using System.Formats.Tar;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Cli.Backup;

/// <summary>A tar archive of regular files, in memory. Its last file has their checksums, in the format of sha256sum.</summary>
internal static class ChecksummedTar
{
    private const string ChecksumsName = "SHA256SUMS";

    /// <param name="folder">Empty, or the directory into which tar unpacks the files, with a final slash.</param>
    public static byte[] Pack(OrderedDictionary<string, byte[]> files, DateTimeOffset time, string folder = "")
    {
        using var archive = new MemoryStream();
        using (var writer = new TarWriter(archive, leaveOpen: true))
        {
            foreach (var (name, content) in files.Append(new(ChecksumsName, FormatChecksums(files))))
            {
                using var data = new MemoryStream(content);
                writer.WriteEntry(new GnuTarEntry(TarEntryType.RegularFile, folder + name)
                {
                    DataStream = data,
                    Mode = NewFile.SecretMode,
                    ModificationTime = time,
                });
            }
        }

        return archive.ToArray();
    }

    /// <exception cref="InvalidDataException">The bytes are not the intact result of <see cref="Pack"/>.</exception>
    public static OrderedDictionary<string, byte[]> Unpack(byte[] archive)
    {
        OrderedDictionary<string, byte[]> files = [];
        foreach (var (name, type, content) in ReadEntries(archive))
        {
            if (type != TarEntryType.RegularFile) throw new InvalidDataException($"its entry {name} is not a regular file");
            if (!files.TryAdd(name, content)) throw new InvalidDataException($"it has two entries {name}");
        }

        if (!files.Remove(ChecksumsName, out var checksums)) throw new InvalidDataException($"it has no entry {ChecksumsName}");
        return checksums.SequenceEqual(FormatChecksums(files)) ? files : throw new InvalidDataException("its checksums do not match");
    }

    private static List<(string Name, TarEntryType Type, byte[] Content)> ReadEntries(byte[] archive)
    {
        List<(string, TarEntryType, byte[])> entries = [];
        try
        {
            using var reader = new TarReader(new MemoryStream(archive));
            while (reader.GetNextEntry() is { } entry)
            {
                using var content = new MemoryStream();
                entry.DataStream?.CopyTo(content);
                entries.Add((entry.Name, entry.EntryType, content.ToArray()));
            }
        }
        catch (Exception error) when (error is InvalidDataException or IOException or FormatException or OverflowException
            or ArgumentException or InvalidOperationException or NotSupportedException)
        {
            throw new InvalidDataException("it is not a complete, uncompressed tar archive", error);
        }

        return entries;
    }

    private static byte[] FormatChecksums(OrderedDictionary<string, byte[]> files) => Encoding.UTF8.GetBytes(string.Concat(
        files.OrderBy(static file => file.Key, StringComparer.Ordinal)
            .Select(static file => $"{Convert.ToHexStringLower(SHA256.HashData(file.Value))}  {file.Key}\n")));
}
