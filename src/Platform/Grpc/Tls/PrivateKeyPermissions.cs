using System.Globalization;
using System.Runtime.Versioning;

namespace Membership.Grpc.Tls;

/// <summary>Checks the file mode of a TLS private key.</summary>
internal static class PrivateKeyPermissions
{
    private const UnixFileMode Others = UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.OtherRead | UnixFileMode.OtherWrite;
    private const UnixFileMode Writable = UnixFileMode.UserWrite | UnixFileMode.GroupWrite | UnixFileMode.OtherWrite;
    private const UnixFileMode MountedSecret = UnixFileMode.UserRead | UnixFileMode.GroupRead;   // as container platforms provide it

    /// <summary>Throws if other users have access to the key, which must exist and be readable.</summary>
    /// <param name="key">The path of the key.</param>
    /// <param name="acceptsReadOnly">Whether to accept any read-only file, such as a container's secret, whose mode is fixed.</param>
    public static void Check(string key, bool acceptsReadOnly)
    {
        if (OperatingSystem.IsWindows()) return;
        var mode = File.GetUnixFileMode(key);
        if ((mode & Others) == 0 || mode == MountedSecret) return;
        if (acceptsReadOnly && ((mode & Writable) == 0 || (OperatingSystem.IsLinux() && IsOnReadOnlyMount(key)))) return;
        throw new TlsFileException(
            key,
            $"{key}: the private key has mode {Convert.ToString((int)mode, 8).PadLeft(4, '0')}, which gives other users access to it. "
            + $"Run: chmod 0600 {key}");
    }

    // proc(5). Opening the file resolves symbolic links and stacked mounts. The sixth field of mountinfo begins with ro or rw.
    [SupportedOSPlatform("linux")]
    private static bool IsOnReadOnlyMount(string path)
    {
        const string MountIdLabel = "mnt_id:";
        using var file = File.OpenHandle(path);
        var mountId = File.ReadLines(string.Create(CultureInfo.InvariantCulture, $"/proc/self/fdinfo/{file.DangerousGetHandle()}"))
            .FirstOrDefault(static line => line.StartsWith(MountIdLabel, StringComparison.Ordinal))?[MountIdLabel.Length..].Trim();
        return File.ReadLines("/proc/self/mountinfo")
            .Any(line => line.Split(' ') is [var id, _, _, _, _, ['r', 'o', ..], ..] && id == mountId);
    }
}
