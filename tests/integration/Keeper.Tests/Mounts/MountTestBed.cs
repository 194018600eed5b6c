using System.Diagnostics;
using System.Text.Json;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests.Mounts;

/// <summary>
/// A real keeper in a private mount namespace, with a loop device. Within the namespace, mounts propagate as on a host with systemd.
/// Shell commands run in that namespace, with the variables DEV (the device), AT (the mount point) and DIR (a scratch directory).
/// </summary>
internal sealed class MountTestBed : IAsyncDisposable
{
    /// <summary>The name of a share. A tmpfs stands in for NFS, because it accepts any name as its source.</summary>
    public const string Share = "server:/export";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly List<Process> _processes = [];
    private KeeperHarness? _keeper;
    private FakeDaemonConnection? _daemon;
    private ulong _scanNumber;

    private MountTestBed(string type)
    {
        LoopDevice.CreateImage(Image, Label, type);
        Device = new LoopDevice(Image);
        Directory.CreateDirectory(Path.Combine(Folder, "bin"));
    }

    public string Folder { get; } = Directory.CreateTempSubdirectory("mount").FullName;

    /// <summary>The mount point, which does not exist at first. Its space is escaped in the kernel's mount table.</summary>
    public string At => Path.Combine(Folder, "mount point");

    public string Image => Path.Combine(Folder, "image");

    public string Label { get; } = $"m {Guid.NewGuid():N}"[..12];

    public LoopDevice Device { get; }

    public KeeperHarness Keeper => _keeper ?? throw new InvalidOperationException("the keeper has not been started");

    public FakeDaemonConnection Daemon => _daemon ?? throw new InvalidOperationException("the keeper has not been started");

    public MountTable Table => MountTable.Read(_processes[0].Id);

    public bool IsMounted => Table.FindAt(At) is not null;

    /// <summary>Whether the device can be opened with O_EXCL, so that its file system exists in no mount namespace.</summary>
    public bool IsDeviceFree
    {
        get
        {
            var file = FileCalls.Open(Device.Path, FileCalls.ExclusiveFlag | FileCalls.CloseOnExec, 0);
            return file >= 0 && Libc.Close(file) == 0;
        }
    }

    private string[] Enter =>
    [
        "nsenter", $"--mount=/proc/{_processes[0].Id}/ns/mnt", "env", $"DEV={Device.Path}", $"AT={At}", $"DIR={Folder}",
    ];

    public static async Task<MountTestBed> StartAsync(string type = "ext4")
    {
        var bed = new MountTestBed(type);
        await bed.SpawnAsync(["unshare", "--mount", "--propagation", "private", "sh", "-c", "mount --make-rshared / && echo && exec cat"]);
        bed._keeper = await KeeperHarness.StartAsync(
            wrapperCommand: [.. bed.Enter, $"PATH={bed.Folder}/bin:{Environment.GetEnvironmentVariable("PATH")}"]);
        bed._daemon = await bed.Keeper.ConnectDaemonAsync();
        return bed;
    }

    /// <summary>Returns the settings of a resource at the mount point.</summary>
    /// <param name="extra">Further JSON members, each after a comma.</param>
    /// <param name="device">The value of <c>device</c>, or null for the loop device.</param>
    public string Settings(string extra = "", string? device = null) =>
        $$"""{"device":{{JsonSerializer.Serialize(device ?? Device.Path)}},"at":"{{At}}"{{extra}}}""";

    public Task RequestStartAsync(string? settings = null, ulong hold = 1, int stopTimeoutMs = 10_000) =>
        Daemon.StartResourceAsync($"data{hold}", hold, settings ?? Settings(), stopTimeoutMs, "mount");

    public async Task MountAsync(string? settings = null, ulong hold = 1, int stopTimeoutMs = 10_000)
    {
        await RequestStartAsync(settings, hold, stopTimeoutMs);
        var outcome = await Daemon.WaitForEventAsync<KeeperEvent>(each =>
            (each as KeeperEvent.Running)?.StartNumber == hold || (each as KeeperEvent.Stopped)?.StartNumber == hold);
        Assert.True(outcome is KeeperEvent.Running, outcome.ToString());
    }

    /// <summary>Starts a resource that must fail, and returns the reason.</summary>
    public async Task<string> FailToMountAsync(string? settings = null, ulong hold = 1)
    {
        await RequestStartAsync(settings, hold);
        return await WaitForFailureAsync(hold);
    }

    /// <summary>Waits until a running resource fails, stops it as the daemon would, and returns the reason.</summary>
    public async Task<string> StopAfterFailureAsync()
    {
        await WaitForProblemAsync(Trouble.Stopping);
        await RequestStopAsync();
        return await WaitForFailureAsync();
    }

    public async Task<string> WaitForFailureAsync(ulong hold = 1)
    {
        var stopped = await Daemon.WaitForStoppedAsync(hold);
        Assert.True(stopped.Failed);
        return stopped.Reason;
    }

    public Task RequestStopAsync(ulong hold = 1) => Daemon.StopResourceAsync($"data{hold}", hold);

    /// <summary>Stops a resource, and asserts that nothing of it remains.</summary>
    public async Task UnmountAsync(ulong hold = 1)
    {
        await RequestStopAsync(hold);
        Assert.False((await Daemon.WaitForStoppedAsync(hold)).Failed);
        Assert.False(IsMounted);
        Assert.True(IsDeviceFree);
    }

    /// <summary>Waits for a problem, asserts that the resource has not been reported as stopped, and returns the reason.</summary>
    public async Task<string> WaitForProblemAsync(Trouble kind)
    {
        var problem = await Daemon.WaitForEventAsync<KeeperEvent.Troubled>(each => each.Trouble == kind);
        Assert.Empty(Daemon.Events.OfType<KeeperEvent.Stopped>());
        return problem.Reason;
    }

    /// <summary>Scans for one resource. Returns active, inactive or unknown.</summary>
    public async Task<string> ScanAsync(string? settings = null)
    {
        var result = await Daemon.ScanAsync(++_scanNumber, new KeeperCommand.AddScanTarget("scanned", "mount", settings ?? Settings()));
        return result.Names.Count > 0 ? "active" : result.Inactive is [_] ? "inactive" : "unknown";
    }

    public async Task RestartKeeperAsync()
    {
        await Keeper.KillKeeperAsync();
        await Daemon.DisposeAsync();
        await Keeper.StartKeeperAsync();
        _daemon = await Keeper.ConnectDaemonAsync();
    }

    /// <summary>Runs a shell script to its end, and returns its output.</summary>
    public string Run(string script) => ExternalCommand.Run(Enter[0], [.. Enter[1..], "sh", "-ec", script]);

    /// <summary>Starts a shell script, and waits for its first line of output. It is killed at the end of the test.</summary>
    public Task<Process> SpawnAsync(string script) => SpawnAsync([.. Enter, "sh", "-ec", script]);

    /// <summary>Puts a shell script ahead of a system program in the keeper's search path. REAL names the original.</summary>
    public string ReplaceProgram(string name, string script)
    {
        var path = Path.Combine(Folder, "bin", name);
        ExecutableFile.Write(path, $"#!/bin/sh\nREAL={ExternalCommand.FindExecutable(name)}\n{script}\n");
        return path;
    }

    public static Task WaitForFileAsync(string path) => Eventually.HoldsAsync($"{path} exist", WaitTimeout, () => File.Exists(path));

    /// <summary>Waits for a process to end, and returns its exit code, which is 128 plus the number of a fatal signal.</summary>
    public static async Task<int> WaitForExitAsync(Process process)
    {
        await process.WaitForExitAsync().WaitAsync(WaitTimeout);
        return process.ExitCode;
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await EndProcessesAsync(_processes.Skip(1));
            await Daemon.DisposeAsync();
            await Keeper.DisposeAsync();
        }
        finally
        {
            await EndProcessesAsync(_processes.Take(1));
            Device.Dispose();
            Directory.Delete(Folder, recursive: true);
        }
    }

    private static async Task EndProcessesAsync(IEnumerable<Process> processes)
    {
        foreach (var process in processes)
        {
            process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
        }
    }

    private async Task<Process> SpawnAsync(string[] command)
    {
        var start = new ProcessStartInfo(command[0], command[1..]) { RedirectStandardInput = true, RedirectStandardOutput = true };
        var process = Process.Start(start)!;   // never null: Process.Start throws on failure
        _processes.Add(process);
        Assert.NotNull(await process.StandardOutput.ReadLineAsync().WaitAsync(WaitTimeout));
        return process;
    }
}
