using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.State;

/// <summary>Reserves disk space in an unlinked file, so that the daemon can still write its state when the disk is full.</summary>
internal sealed class SpaceReserve(string directory) : IDisposable
{
    public const long Bytes = 1024 * 1024;

    private const long FreeBytesToTakeMin = 4 * Bytes;

    private SafeFileHandle? _file;

    /// <summary>Takes the space, unless it is held already or the disk has little left.</summary>
    public void Take()
    {
        if (_file is not null || DiskSpace.GetFreeBytes(directory) is not >= FreeBytesToTakeMin) return;
        var path = Path.Combine(directory, "reserve");
        try
        {
            File.Delete(path);
            _file = File.OpenHandle(path, FileMode.CreateNew, FileAccess.Write, preallocationSize: Bytes);
            File.Delete(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The next write to the directory reports what is wrong with it.
        }
    }

    /// <summary>Frees the space. Returns false if it was not held.</summary>
    public bool Release()
    {
        using var file = _file;
        _file = null;
        return file is not null;
    }

    public void Dispose() => Release();
}
