using System.Diagnostics;
using System.Runtime.Versioning;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>
/// Tests the tarball for systems without dpkg by unpacking it into a temporary directory that is laid out like Fedora 42.
/// </summary>
[SupportedOSPlatform("linux")]
public sealed class TarballTests : IDisposable
{
    private const UnixFileMode OwnerOnlyMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    private readonly DirectoryInfo _scratch = Directory.CreateTempSubdirectory("membership-tarball-");

    public void Dispose() => _scratch.Delete(recursive: true);

    [Fact]
    public void Unpacking_keeps_symbolic_links_and_the_modes_of_existing_directories()
    {
        string[] existing = ["root", "root/usr", "root/usr/bin", "root/etc", "root/etc/membership"];
        string[] packed = ["usr/bin/mbr", "usr/sbin/membershipd", "usr/share/doc/membership/README.md"];
        foreach (var directory in existing) Directory.CreateDirectory(GetScratchPath(directory), OwnerOnlyMode);
        Directory.CreateSymbolicLink(GetScratchPath("root/usr/sbin"), "bin");
        Write("root/usr/bin/ip");
        foreach (var file in packed) Write($"files/{file}");
        Directory.CreateDirectory(GetScratchPath("files/etc/membership"));
        File.SetUnixFileMode(GetScratchPath("files/usr/sbin/membershipd"), OwnerOnlyMode);

        Run(Path.Combine(Repository.Root, "packaging/debian/tarball.sh"), "files", "membership.tar.gz", "1700000000");
        Run("tar", "-C", "root", "-xpzf", "membership.tar.gz");

        Assert.Equal("bin", new DirectoryInfo(GetScratchPath("root/usr/sbin")).LinkTarget);
        Assert.True(File.Exists(GetScratchPath("root/usr/sbin/ip")));
        Assert.All(existing, directory => Assert.Equal(OwnerOnlyMode, File.GetUnixFileMode(GetScratchPath(directory))));
        Assert.All(packed, file => Assert.Equal($"files/{file}", File.ReadAllText(GetScratchPath($"root/{file}"))));
        Assert.Equal((UnixFileMode)0b111_101_101, File.GetUnixFileMode(GetScratchPath("root/usr/bin/membershipd")));
    }

    private string GetScratchPath(string path) => Path.Combine(_scratch.FullName, path);

    private void Write(string path)
    {
        Directory.CreateDirectory(GetScratchPath(path[..path.LastIndexOf('/')]));
        File.WriteAllText(GetScratchPath(path), path);
    }

    private void Run(string program, params string[] arguments)
    {
        using var process = Process.Start(
            new ProcessStartInfo(program, arguments) { WorkingDirectory = _scratch.FullName, RedirectStandardError = true });
        Assert.NotNull(process);
        var errors = process.StandardError.ReadToEnd();
        process.WaitForExit();
        Assert.Equal((0, ""), (process.ExitCode, errors));
    }
}
