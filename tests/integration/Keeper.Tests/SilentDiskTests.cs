using System.Diagnostics;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests a resource whose executable is on an unresponsive disk.</summary>
public class SilentDiskTests
{
    /// <summary>A Python script that holds a write lease on a file, so that the kernel blocks any open or exec of it (fcntl(2), "Leases").</summary>
    private const string Holder = """
        import fcntl, signal, sys
        signal.signal(signal.SIGIO, signal.SIG_IGN)
        file = open(sys.argv[1])
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        print("held", flush=True)
        sys.stdin.read()
        """;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [LeaseFact]
    public async Task It_holds_up_nobody_else_and_begins_as_any_other_when_the_disk_answers()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var program = await keeper.WriteAsync("far", "#!/bin/sh\necho \"$$ $0 $1 $(pwd) $(tr '\\0' '\\n' </proc/$$/environ | grep '^a[.]b=')\" >\"$0.said\"\nexec sleep 1000\n");
        await daemon.StartScriptAsync("web", 1, $"while [ ! -e {program}.end ]; do sleep 0.01; done; exit 3");
        await daemon.RunsAsync(1);
        var holding = new ProcessStartInfo("python3", ["-c", Holder, program]) { RedirectStandardInput = true, RedirectStandardOutput = true };
        using var holder = Process.Start(holding)!;   // never null: Process.Start throws on failure
        Assert.Equal("held", await holder.StandardOutput.ReadLineAsync());

        await daemon.StartAsync("far", 2, $$$"""{"command":["{{{program}}}","one two"],"directory":"/usr","environment":{"a.b":"c"}}""");
        await Eventually.HoldsAsync("the output pipe be opened, just before the process is spawned", Deadline, () => File.Exists(Path.Combine(keeper.Directory, "output", "2")));
        await daemon.StartScriptAsync("other", 3, "exec sleep 1000");
        await daemon.RunsAsync(3);
        await daemon.StopAsync("other", 3);
        await daemon.StoppedAsync(3);
        await File.WriteAllTextAsync($"{program}.end", "");
        Assert.Contains("exited with code 3", (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);

        holder.StandardInput.Close();
        await holder.WaitForExitAsync();
        await Eventually.HoldsAsync("the blocked process start", Deadline, () => File.Exists($"{program}.said") && File.ReadAllText($"{program}.said").EndsWith('\n'));
        Assert.Equal($"{Assert.Single(keeper.Marked())} {program} one two /usr a.b=c\n", await File.ReadAllTextAsync($"{program}.said"));
    }
}

/// <summary>Marks a test that blocks a file with a kernel file lease. This needs Python; without it, the test is skipped with the reason.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class LeaseFactAttribute : FactAttribute
{
    public LeaseFactAttribute()
    {
        if (Command.Find("python3") is null) Skip = "Python is not installed (Debian: apt-get install python3).";
    }
}
