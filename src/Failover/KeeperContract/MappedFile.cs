using System.IO.MemoryMappedFiles;

namespace Membership.KeeperContract;

/// <summary>A file of the keeper directory that is mapped into memory, so that no write waits for the disk or is lost in a crash.</summary>
public sealed unsafe class MappedFile : IDisposable
{
    private readonly MemoryMappedFile _file;
    private readonly MemoryMappedViewAccessor _view;
    private readonly byte* _start;

    /// <summary>Maps the first bytes of a file, which grows if it is shorter, and takes over its stream.</summary>
    public MappedFile(FileStream file, int bytes)
    {
        _file = MemoryMappedFile.CreateFromFile(
            file, null, Math.Max(bytes, file.Length), MemoryMappedFileAccess.ReadWrite, HandleInheritability.None, leaveOpen: false);
        _view = _file.CreateViewAccessor(0, bytes);
        _view.SafeMemoryMappedViewHandle.AcquirePointer(ref _start);
    }

    /// <summary>The address of the first byte. It is valid until the disposal.</summary>
    public byte* Start => _start;

    /// <summary>Unmaps and closes the file.</summary>
    public void Dispose()
    {
        _view.SafeMemoryMappedViewHandle.ReleasePointer();
        _view.SafeMemoryMappedViewHandle.Dispose();   // or the view would be flushed, which fails for locked memory
        _view.Dispose();
        _file.Dispose();
    }
}
