using System.Diagnostics;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>A program on a disk that does not answer.</summary>
public class SilentDiskTests
{
    /// <summary>The kernel lets nobody open or execute the file as long as this runs (fcntl(2), "Leases").</summary>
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
        using var holder = Process.Start(holding)!;   // starts or throws
        Assert.Equal("held", await holder.StandardOutput.ReadLineAsync());

        await daemon.StartAsync("far", 2, $$$"""{"command":["{{{program}}}","one two"],"directory":"/usr","environment":{"a.b":"c"}}""");
        await Eventually.HoldsAsync("its output be opened, which comes just before", Deadline, () => File.Exists(Path.Combine(keeper.Directory, "output", "2")));
        await daemon.StartScriptAsync("other", 3, "exec sleep 1000");
        await daemon.RunsAsync(3);
        await daemon.StopAsync("other", 3);
        await daemon.StoppedAsync(3);
        await File.WriteAllTextAsync($"{program}.end", "");
        Assert.Contains("exit code 3", (await daemon.StoppedAsync(1)).Reason, StringComparison.Ordinal);

        holder.StandardInput.Close();
        await holder.WaitForExitAsync();
        await Eventually.HoldsAsync("it begin", Deadline, () => File.Exists($"{program}.said") && File.ReadAllText($"{program}.said").EndsWith('\n'));
        Assert.Equal($"{Assert.Single(keeper.Marked())} {program} one two /usr a.b=c\n", await File.ReadAllTextAsync($"{program}.said"));
    }
}

/// <summary>A test that keeps a file from being opened; where that is not possible it is skipped and says so.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class LeaseFactAttribute : FactAttribute
{
    public LeaseFactAttribute()
    {
        if (Command.Find("python3") is null) Skip = "Python is not installed (Debian: apt-get install python3).";
    }
}
