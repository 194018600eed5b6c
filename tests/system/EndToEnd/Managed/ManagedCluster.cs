using System.Diagnostics;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>Three daemons on loopback, each with its own configuration directory, and the operator's commands.</summary>
internal sealed class ManagedCluster : IAsyncDisposable
{
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);
    public static readonly int[] Nodes = [1, 2, 3];

    public ManagedCluster(string extraConfiguration = "", bool isManaged = true)
    {
        Daemons = new LoopbackCluster(Nodes.Length, "# a comment\n" + extraConfiguration);
        Daemons.CreateCertificates();
        Daemons.SeparateConfigurationDirectories();
        foreach (var node in isManaged ? Nodes : []) Write(node, "managed", "");
        Original = Read(1);
    }

    public LoopbackCluster Daemons { get; }

    /// <summary>The configuration file with which every node starts.</summary>
    public string Original { get; }

    /// <summary>The shell command that <c>config edit</c> runs.</summary>
    public string Editor { get; set; } = "false";

    public string GetPath(int node, string name = "membership.yaml") => Path.Combine(Daemons.GetConfigurationDirectory(node), name);

    public string GetBundleDirectory(int node) => Path.Combine(Daemons.Folder, $"state{node}", "configurations");

    /// <summary>Returns the options that locate a node's files without its daemon.</summary>
    public string GetFileOptions(int node) => $"--config {GetPath(node)} --state-dir {Path.Combine(Daemons.Folder, $"state{node}")}";

    public string Read(int node, string name = "membership.yaml") => File.ReadAllText(GetPath(node, name));

    public void Write(int node, string name, string text)
    {
        File.WriteAllText(GetPath(node, name), text);
        File.SetUnixFileMode(GetPath(node, name), UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    /// <summary>Writes the original file with a suffix to a new path, and returns the command that applies it.</summary>
    public string PrepareApply(string suffix) => PrepareFile(Original + suffix);

    /// <summary>Writes a text to a new path, and returns the command that applies it.</summary>
    public string PrepareFile(string text)
    {
        var path = Path.Combine(Daemons.Folder, Path.GetRandomFileName());
        File.WriteAllText(path, text);
        return $"config apply {path} --yes";
    }

    /// <summary>Starts mbr without a terminal. The arguments are separated by spaces.</summary>
    public Process StartMbr(int node, string arguments)
    {
        var process = new Process
        {
            StartInfo = new ProcessStartInfo(ExecutablesUnderTest.CliPath, arguments.Split(' '))
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                Environment = { ["MBR_SOCKET"] = Daemons.GetSocketPath(node), ["VISUAL"] = Editor, ["TMPDIR"] = Daemons.Folder },
            },
        };
        process.Start();
        return process;
    }

    /// <summary>Runs mbr, and returns its exit code and both output streams.</summary>
    public async Task<(int Code, string Text)> ExecuteAsync(int node, string arguments)
    {
        using var process = StartMbr(node, arguments);
        using var limit = new CancellationTokenSource(WaitTimeout);
        await using var kill = limit.Token.Register(process.Kill);
        var texts = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        return (process.ExitCode, string.Concat(texts));
    }

    /// <summary>Runs mbr, and asserts its exit code and parts of its output.</summary>
    public async Task<string> RunAsync(int node, string arguments, int exitCode = 0, params string[] expected)
    {
        var (code, text) = await ExecuteAsync(node, arguments);
        Assert.True(
            code == exitCode && expected.All(part => text.Contains(part, StringComparison.Ordinal)),
            $"mbr {arguments}: expected exit code {exitCode} and [{string.Join('|', expected)}], got {code}:\n{text}\n{Daemons.Log}");
        return text;
    }

    /// <summary>Repeats a command until its output contains a text, and returns the output.</summary>
    public async Task<string> WaitForAsync(int node, string command, string expected)
    {
        var text = "";
        await Eventually.HoldsAsync(
            $"{command} on n{node} shows {expected}", WaitTimeout,
            async () => (text = (await ExecuteAsync(node, command)).Text).Contains(expected, StringComparison.Ordinal),
            () => $"{text}\n{Daemons.Log}");
        return text;
    }

    /// <summary>Kills a daemon, and waits until a new one has joined.</summary>
    public async Task RestartAsync(int node)
    {
        Daemons.Kill(node);
        await Daemons.WaitForQuorateViewAsync();
        Daemons.Start(node);
        await Daemons.WaitForQuorateViewAsync();
    }

    /// <summary>Waits until all nodes have installed the latest version, and returns its number.</summary>
    public async Task<int> WaitUntilInstalledAsync()
    {
        var state = default(JsonElement);
        await Eventually.HoldsAsync("all nodes have installed the latest version", WaitTimeout, async () =>
        {
            state = JsonElement.Parse(await RunAsync(2, "config versions --json"));
            return state.GetProperty("active").GetBoolean()
                && state.GetProperty("nodes").EnumerateArray().All(static node => node.GetProperty("state").GetString() == "installed");
        }, () => $"{state}\n{Daemons.Log}");
        return state.GetProperty("version").GetInt32();
    }

    /// <summary>Asserts that every node has the original file with this suffix, apart from the version stamp.</summary>
    public void AssertFiles(string suffix) => Assert.All(Nodes, node => Assert.Equal(Original + suffix, RemoveStamp(Read(node))));

    public static string RemoveStamp(string file) =>
        string.Join('\n', file.Split('\n').Where(static line => !line.StartsWith("# mbr: version ", StringComparison.Ordinal)));

    public ValueTask DisposeAsync() => Daemons.DisposeAsync();
}
