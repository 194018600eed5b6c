using System.Text.RegularExpressions;
using Membership.Corosync.Ipc;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Corosync.Cpg;

/// <summary>The shared files behind <c>cpg_zcb_alloc</c>. They are read and not mapped, because a client could truncate them.</summary>
/// <remarks>The methods throw <see cref="InvalidDataException"/>, because libcpg ignores an error in the allocation's response.</remarks>
/// <param name="owner">The client's user id. The bridge is root, and must not open any other user's file for a client.</param>
internal sealed partial class ZeroCopyBuffers(uint owner) : IDisposable
{
    private const int PathBytes = 128, MessageBytesMax = 1 << 20;

    // A file holds the client's size, the server's handle, and then a whole multicast request.
    private const int HandleOffset = 8, LengthOffset = 48, PayloadOffset = 56;

    private readonly HandleTable<SafeFileHandle> _files = new();

    public void Allocate(IpcReader request)
    {
        request.Field<ulong>();   // the size
        var path = request.PackedText(PathBytes);
        var flags = FileCalls.ReadWrite | FileCalls.NoFollow | FileCalls.Nonblocking | FileCalls.CloseOnExec;
        var descriptor = BufferPath().IsMatch(path) ? FileCalls.Open(path, flags, 0) : -1;
        var file = new SafeFileHandle(descriptor, ownsHandle: true);
        if (FileCalls.GetOwnerAndMode(descriptor)?.Owner != owner || _files.Add(file) is not { } handle)
        {
            file.Dispose();
            throw new InvalidDataException("its zero-copy buffer cannot be opened, or it has too many");
        }

        try
        {
            File.Delete(path);
            RandomAccess.Write(file, BitConverter.GetBytes(handle), HandleOffset);
        }
        catch (Exception failure) when (failure is IOException or NotSupportedException or UnauthorizedAccessException)
        {
            throw new InvalidDataException($"its zero-copy buffer cannot be written: {failure.Message}");
        }
    }

    public void Free(IpcReader request)
    {
        request.Field<ulong>();   // the size
        _files.Remove(request.Field<ulong>())?.Dispose();
    }

    public byte[] ReadMessage(ulong handle)
    {
        var file = _files.Find(handle) ?? throw new InvalidDataException("the request names an unknown zero-copy buffer");
        return Read(file, PayloadOffset, BitConverter.ToUInt32(Read(file, LengthOffset, sizeof(uint))));
    }

    public void Dispose()
    {
        foreach (var file in _files.Items) file.Dispose();
    }

    private static byte[] Read(SafeFileHandle file, int offset, uint count)
    {
        var bytes = new byte[Math.Min(count, MessageBytesMax)];
        return RandomAccess.Read(file, bytes, offset) == count ? bytes : throw new InvalidDataException("a message exceeds its buffer");
    }

    [GeneratedRegex(@"\A/(dev/shm|var/run)/corosync_zerocopy-[A-Za-z0-9]{6}\z")]
    private static partial Regex BufferPath();
}
