using System.Diagnostics;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests.Containers;

/// <summary>Runs the daemon of <c>docker_standin</c>, and a keeper whose PATH has no other docker than the stand-in's client.</summary>
internal sealed class DockerStandIn : IAsyncDisposable
{
    public const string Image = "wiki";
    private const string Python = "/usr/bin/python3";

    private static readonly string Script = Path.Combine(AppContext.BaseDirectory, "docker_standin");
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private readonly ControlGroup _containers =
        ControlGroup.TryCreate("membership-docker-") ?? throw new InvalidOperationException("cannot create a cgroup");

    private readonly string _directory = Directory.CreateTempSubdirectory("docker").FullName;
    private readonly Process _daemon;

    private DockerStandIn()
    {
        Directory.CreateDirectory(this["images"]);
        File.WriteAllText(this[$"images/{Image}"], "");
        File.WriteAllText(this["calls"], "");
        ExecutableFile.Write(this["docker"], $"#!/bin/sh\nexec {Python} -S '{Script}' '{_directory}' \"$@\"\n");
        // Never null: Process.Start throws on failure.
        _daemon = Process.Start(
            new ProcessStartInfo(Python, ["-S", Script, _directory, "daemon", _containers.Path]) { RedirectStandardOutput = true })!;
    }

    public KeeperHarness Keeper { get; private set; } = null!;   // set by StartAsync

    public IReadOnlyList<int> Processes => _containers.ListProcessIds();

    /// <summary>The commands that the daemon has begun.</summary>
    public string[] Calls => File.ReadAllLines(this["calls"]);

    /// <summary>Returns the path of a file in the stand-in's directory.</summary>
    public string this[string name] => Path.Combine(_directory, name);

    public static async Task<DockerStandIn> StartAsync()
    {
        var docker = new DockerStandIn();
        docker.Keeper = await KeeperHarness.StartAsync(wrapperCommand: ["env", $"PATH={docker._directory}"]);
        Assert.Equal("listening", await docker._daemon.StandardOutput.ReadLineAsync());
        return docker;
    }

    /// <summary>Runs a docker command, as an operator would.</summary>
    public string Run(params string[] arguments) => ExternalCommand.Run(this["docker"], arguments);

    public void FreezeDaemon() => LinuxSystemCalls.Signal(_daemon.Id, LinuxSystemCalls.SignalStop);

    public Task KillDaemonAsync()
    {
        _daemon.Kill();
        return _daemon.WaitForExitAsync();
    }

    public Task WaitForLogAsync(string resource, string text)
    {
        var log = Path.Combine(Keeper.Directory, "log", $"{resource}.log");
        return Eventually.HoldsAsync(
            $"the log contain {text}", WaitTimeout,
            () => File.Exists(log) && File.ReadAllText(log).Contains(text, StringComparison.Ordinal), () => Keeper.Log);
    }

    public async ValueTask DisposeAsync()
    {
        await KillDaemonAsync();
        _daemon.Dispose();
        await File.WriteAllTextAsync(_containers.KillFilePath, "1");
        await Keeper.DisposeAsync();
        await _containers.RemoveAsync(TimeProvider.System);
        Directory.Delete(_directory, recursive: true);
    }
}
