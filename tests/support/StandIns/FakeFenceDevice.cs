using Membership.KeeperContract;

namespace Membership.StandIns;

/// <summary>
/// A fake fence device for tests, controlled through files in a temporary directory. The README.md in this folder lists the files.
/// </summary>
internal sealed class FakeFenceDevice : IDisposable
{
    private const UnixFileMode Executable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <param name="plugs">The device's plugs, all of which are initially on.</param>
    public FakeFenceDevice(params string[] plugs)
    {
        foreach (var plug in plugs) WriteControlFile($"power.{plug}", "on");
    }

    /// <summary>The path of the fence agent that controls the fake device.</summary>
    public static string AgentPath => Path.Combine(AppContext.BaseDirectory, "fence_standin");

    /// <summary>The directory with the device's control files.</summary>
    public string Folder { get; } = Directory.CreateTempSubdirectory("power").FullName;

    /// <summary>The agent's calls so far, each as action and plug, for example <c>off 1</c>.</summary>
    public IReadOnlyList<string> AgentCalls =>
        File.Exists(Path.Combine(Folder, "log")) ? File.ReadAllLines(Path.Combine(Folder, "log")) : [];

    /// <summary>Writes a control file, which changes the device's behaviour from now on.</summary>
    public void WriteControlFile(string name, string content = "") => File.WriteAllText(Path.Combine(Folder, name), content);

    /// <summary>Deletes a control file, which ends that behaviour.</summary>
    public void DeleteControlFile(string name) => File.Delete(Path.Combine(Folder, name));

    /// <summary>Installs a shell script that runs when the power state changes.</summary>
    /// <param name="name">The name of the hook, for example <c>on-off</c>.</param>
    public void InstallPowerChangeHook(string name, string script)
    {
        WriteControlFile(name, $"#!/bin/sh\n{script}\n");
        File.SetUnixFileMode(Path.Combine(Folder, name), Executable);
    }

    /// <summary>Returns true if the plug is switched on.</summary>
    public bool IsOn(string plug) => File.ReadAllText(Path.Combine(Folder, $"power.{plug}")).Trim() == "on";

    /// <summary>Returns the specification of one plug, as used in a fencing command to the keeper.</summary>
    /// <param name="ip">The device's address. The keeper operates plugs with the same address sequentially.</param>
    public FenceDeviceSpec CreatePlugSpec(string plug, long timeoutMs = 20_000, string? secretFile = null, string ip = "pdu") =>
        new(AgentPath, new Dictionary<string, string> { ["ip"] = ip, ["plug"] = plug, ["state_dir"] = Folder }, secretFile, timeoutMs);

    /// <inheritdoc/>
    public void Dispose() => Directory.Delete(Folder, recursive: true);
}
