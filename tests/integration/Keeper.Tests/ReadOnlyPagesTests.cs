using System.IO.MemoryMappedFiles;
using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Keeper.Tests;

public sealed class ReadOnlyPagesTests : IDisposable
{
    private const int ProtectRead = 1;

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData(false, 1, 7)]
    [InlineData(true, 0, 8)]
    public void Only_unmodified_mappings_are_released_and_all_keep_their_content(bool modify, int released, byte content)
    {
        File.WriteAllBytes(_file, [.. Enumerable.Repeat((byte)7, Environment.SystemPageSize)]);
        using var file = MemoryMappedFile.CreateFromFile(_file, FileMode.Open, null, 0, MemoryMappedFileAccess.CopyOnWrite);
        using var view = file.CreateViewAccessor(0, 0, MemoryMappedFileAccess.CopyOnWrite);
        if (modify) view.Write(0, content);
        Assert.Equal(0, Protect(view.SafeMemoryMappedViewHandle, Environment.SystemPageSize, ProtectRead));

        Assert.Equal(released, ReadOnlyPages.Release(_file));

        Assert.Equal(content, view.ReadByte(0));
    }

    [DllImport("libc", EntryPoint = "mprotect")]
    private static extern int Protect(SafeHandle address, nint length, int protection);
}
