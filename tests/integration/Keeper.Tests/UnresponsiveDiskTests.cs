using System.Diagnostics;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests a resource whose executable is on an unresponsive disk.</summary>
[Trait("Depth", "daemons")]
public class UnresponsiveDiskTests
{
    /// <summary>
    /// A Python script that holds a write lease on a file, so that the kernel blocks any open or exec of it (fcntl(2), "Leases").
    /// </summary>
    private const string FileLeaseScript = """
        import fcntl, signal, sys
        signal.signal(signal.SIGIO, signal.SIG_IGN)
        file = open(sys.argv[1])
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        print("held", flush=True)
        sys.stdin.read()
        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [FileLeaseFact]
    public async Task Start_on_a_hung_disk_blocks_no_other_resource_and_completes_when_the_disk_responds()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var program = await keeper.WriteExecutableAsync(
            "far",
            "#!/bin/sh\necho \"$$ $0 $1 $(pwd) $(tr '\\0' '\\n' </proc/$$/environ | grep '^a[.]b=')\" >\"$0.said\"\nexec sleep 1000\n");
        await daemon.StartShellProcessAsync("web", 1, $"while [ ! -e {program}.end ]; do sleep 0.01; done; exit 3");
        await daemon.WaitForRunningAsync(1);
        var startInfo = new ProcessStartInfo("python3", ["-c", FileLeaseScript, program])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        using var holder = Process.Start(startInfo)!;   // never null: Process.Start throws on failure
        Assert.Equal("held", await holder.StandardOutput.ReadLineAsync());

        await daemon.StartResourceAsync(
            "far", 2, $$$"""{"command":["{{{program}}}","one two"],"directory":"/usr","environment":{"a.b":"c"}}""");
        await Eventually.HoldsAsync("the output pipe be opened, just before the process is spawned", WaitTimeout, () =>
            File.Exists(Path.Combine(keeper.Directory, "output", "2")));
        await daemon.StartShellProcessAsync("other", 3, "exec sleep 1000");
        await daemon.WaitForRunningAsync(3);
        await daemon.StopResourceAsync("other", 3);
        await daemon.WaitForStoppedAsync(3);
        await File.WriteAllTextAsync($"{program}.end", "");
        Assert.Contains("exited with code 3", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);

        holder.StandardInput.Close();
        await holder.WaitForExitAsync();
        await Eventually.HoldsAsync("the blocked process start", WaitTimeout, () =>
            File.Exists($"{program}.said") && File.ReadAllText($"{program}.said").EndsWith('\n'));
        Assert.Equal(
            $"{Assert.Single(keeper.ListResourceProcesses())} {program} one two /usr a.b=c\n",
            await File.ReadAllTextAsync($"{program}.said"));
    }
}

/// <summary>
/// Marks a test that blocks a file with a kernel file lease. This needs Python; without it, the test is skipped with the reason.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class FileLeaseFactAttribute : FactAttribute
{
    public FileLeaseFactAttribute()
    {
        if (ExternalCommand.FindExecutable("python3") is null) Skip = "Python is not installed (Debian: apt-get install python3).";
    }
}
