using System.Buffers.Binary;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.State;

/// <summary>The part of the file <c>checkpoints</c> that has the changes since the last whole table.</summary>
/// <remarks>
/// Each generation has a pair of pages to itself, so a torn write touches no earlier one, and one damaged page loses nothing.
/// </remarks>
internal sealed class CheckpointLog(long offset)
{
    public const int RecordCount = 128;
    public const int PageBytes = 4096;

    private static readonly StateFileFormat<byte[]> Format = new("MBRCHKL1", static changes => changes, static bytes => bytes.ToArray());

    /// <summary>Writes the whole log once, so that later writes change no metadata.</summary>
    public void Allocate(SafeFileHandle file)
    {
        var page = new byte[PageBytes];   // One large write would be cached in large folios, and each flush would write a whole one.
        for (var index = 0; index < 2 * RecordCount; index++) RandomAccess.Write(file, page, offset + (index * PageBytes));
    }

    /// <summary>Writes a record without flushing it. Returns false if the changes do not fit into a page.</summary>
    public bool TryWrite(SafeFileHandle file, ulong generation, byte[] changes)
    {
        var content = Format.Encode(generation, changes);
        if (sizeof(uint) + content.Length > PageBytes) return false;
        Span<byte> pages = stackalloc byte[2 * PageBytes];
        pages.Clear();
        BinaryPrimitives.WriteInt32LittleEndian(pages, content.Length);
        content.CopyTo(pages[sizeof(uint)..]);
        pages[..PageBytes].CopyTo(pages[PageBytes..]);
        RandomAccess.Write(file, pages, offset + ((long)(generation % RecordCount) * pages.Length));
        return true;
    }

    /// <summary>Returns the intact records by generation.</summary>
    /// <param name="isComplete">False if the disk delivers neither page of a record.</param>
    public SortedDictionary<ulong, byte[]> Read(SafeFileHandle file, out bool isComplete)
    {
        SortedDictionary<ulong, byte[]> records = [];
        isComplete = true;
        for (var index = 0; index < 2 * RecordCount; index += 2)
        {
            byte[]?[] copies = [ReadPage(file, index), ReadPage(file, index + 1)];
            isComplete &= copies is not [null, null];
            foreach (var copy in copies)
            {
                if (Format.TryDecode(copy, out var generation, out var changes)) records[generation] = changes;
            }
        }

        return records;
    }

    private byte[]? ReadPage(SafeFileHandle file, int index) => CheckpointFile.ReadFrame(file, offset + (index * PageBytes), PageBytes);
}
