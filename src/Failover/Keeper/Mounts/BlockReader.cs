using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>
/// Reads the first block of a device, past the page cache. It runs as a child process, which may block in the kernel. <c>dd</c> cannot
/// do this job, because not every implementation aligns its buffer for direct I/O.
/// </summary>
internal static class BlockReader
{
    public const string Option = "--read-block";

    private const int BlockBytes = 4096;

    /// <summary>A native keeper runs its own image, because an upgrade or a downgrade may have replaced the file.</summary>
    /// <remarks>A child can follow that link only with CAP_SYS_PTRACE; see <see cref="CoreFiles"/>.</remarks>
    private static readonly string Program = RuntimeFeature.IsDynamicCodeSupported || !OwnCapabilities.MayTrace
        ? Path.Join(AppContext.BaseDirectory, "membership-keeper")
        : $"/proc/{Environment.ProcessId}/exe";

    private static int DirectFlag => RuntimeInformation.ProcessArchitecture is Architecture.Arm64 or Architecture.Arm ? 0x10000 : 0x4000;

    public static string[] GetCommand(string device) => [Program, Option, device];

    /// <summary>The child's work. Returns its exit code.</summary>
    public static unsafe int Run(string device, TextWriter errors)
    {
        var space = stackalloc byte[2 * BlockBytes];
        var block = space + (BlockBytes - ((nuint)space % BlockBytes));
        var descriptor = FileCalls.Open(device, FileCalls.ReadOnly | DirectFlag, 0);
        var count = descriptor < 0 ? -1 : Libc.Read(descriptor, block, BlockBytes);
        if (count > 0) return ExitCode.Ok;
        errors.WriteLine(count == 0 ? "the device is empty" : Libc.Describe(Libc.Errno));
        return ExitCode.IoError;
    }
}
