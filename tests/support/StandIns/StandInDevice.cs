using Membership.KeeperContract;

namespace Membership.StandIns;

/// <summary>A power device that a test has made, with the files by which it says how the device is. README.md beside this file has them all.</summary>
internal sealed class StandInDevice : IDisposable
{
    private const UnixFileMode Executable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <param name="plugs">All of them give power.</param>
    public StandInDevice(params string[] plugs)
    {
        foreach (var plug in plugs) Set($"power.{plug}", "on");
    }

    /// <summary>The agent that speaks to it.</summary>
    public static string Agent => Path.Combine(AppContext.BaseDirectory, "fence_standin");

    /// <summary>Where its files are.</summary>
    public string Folder { get; } = Directory.CreateTempSubdirectory("power").FullName;

    /// <summary>What the agent was asked for, as <c>off 1</c>.</summary>
    public IReadOnlyList<string> Calls => File.Exists(Path.Combine(Folder, "log")) ? File.ReadAllLines(Path.Combine(Folder, "log")) : [];

    /// <summary>Says how it behaves from now on.</summary>
    public void Set(string name, string words = "") => File.WriteAllText(Path.Combine(Folder, name), words);

    /// <summary>It behaves so no longer.</summary>
    public void Clear(string name) => File.Delete(Path.Combine(Folder, name));

    /// <summary>Runs a shell script when the power changes.</summary>
    /// <param name="name">As <c>on-off</c>.</param>
    public void Hook(string name, string script)
    {
        Set(name, $"#!/bin/sh\n{script}\n");
        File.SetUnixFileMode(Path.Combine(Folder, name), Executable);
    }

    /// <summary>This plug gives power.</summary>
    public bool IsOn(string plug) => File.ReadAllText(Path.Combine(Folder, $"power.{plug}")).Trim() == "on";

    /// <summary>A plug of it, as an order names it.</summary>
    /// <param name="ip">Of the device: plugs of one device are spoken to one after the other.</param>
    public FenceDeviceSpec Plug(string plug, long timeoutMs = 20_000, string? secretFile = null, string ip = "pdu") =>
        new(Agent, new Dictionary<string, string> { ["ip"] = ip, ["plug"] = plug, ["state_dir"] = Folder }, secretFile, timeoutMs);

    /// <inheritdoc/>
    public void Dispose() => Directory.Delete(Folder, recursive: true);
}
