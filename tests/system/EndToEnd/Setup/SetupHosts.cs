using System.Collections.Concurrent;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Setup;

/// <summary>Hosts for <c>mbr cluster</c>, each with a directory and a loopback address. The test takes the part of systemd.</summary>
internal sealed class SetupHosts(ITestOutputHelper output) : IDisposable
{
    public const int Witness = 9;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(70);

    private readonly string _root = Directory.CreateTempSubdirectory("membership-setup-").FullName;
    private readonly string _network = $"127.{Random.Shared.Next(32, 64)}.{Random.Shared.Next(256)}";
    private readonly ConcurrentQueue<(string Title, DaemonProcess Process)> _processes = new();
    private readonly ConcurrentDictionary<int, DaemonProcess> _daemons = [];

    /// <summary>The output of all commands and daemons so far.</summary>
    public string AllOutput => string.Join('\n', _processes.Select(static each => each.Process.Log));

    public string PathOf(int host, string name) => Path.Combine(_root, $"n{host}", name);

    public string FileOf(int host) => PathOf(host, host == Witness ? "etc/witness.yaml" : "etc/membership.yaml");

    public static async Task<string> ExpectExitAsync(DaemonProcess command, int expected = 0, string text = "")
    {
        Assert.True(await command.WaitForExitAsync(Deadline) == expected, command.Log);
        return await WaitForLineAsync(command, text);
    }

    public static async Task<string> WaitForLineAsync(DaemonProcess process, string text)
    {
        string? Find() => process.LogLines.FirstOrDefault(line => line.Text.Contains(text, StringComparison.Ordinal)).Text;
        await Eventually.HoldsAsync(text, Deadline, () => Find() is not null || !process.IsRunning, () => process.Log);
        await Eventually.HoldsAsync(text, TimeSpan.FromSeconds(5), () => Find() is not null, () => process.Log);
        return Find() ?? "";
    }

    public static async Task KillAsync(DaemonProcess process)
    {
        process.Kill();
        await process.WaitForExitAsync(Deadline);
    }

    /// <summary>Creates the cluster Web. A name with a capital letter must survive in the certificates for the witness.</summary>
    public async Task InitAsync(int host = 1)
    {
        await ExpectExitAsync(Mbr(host, ["cluster", "init", "Web", .. DescribeHost(host)]));
        await StartAsync(host);
    }

    public async Task<(DaemonProcess Command, string Token)> InviteAsync(int host, params string[] options)
    {
        var invite = Mbr(host, ["cluster", "invite", "--port", "0", .. options]);
        return (invite, await WaitForLineAsync(invite, "mbr1_"));
    }

    public DaemonProcess Join(int host, string token) => Mbr(host, ["cluster", "join", token, .. DescribeHost(host)]);

    /// <summary>Runs a join to its end, and starts or restarts the daemon when the command asks for that.</summary>
    public async Task CompleteJoinAsync(int host, string token)
    {
        var join = Join(host, token);
        await Eventually.HoldsAsync("the files", Deadline, () => !join.IsRunning || join.LogLines.Count > 0);
        if (join.Log.Contains("now restart", StringComparison.Ordinal)) await CrashAsync(host);
        if (File.Exists(FileOf(host)) && !_daemons.ContainsKey(host)) await StartAsync(host);
        await ExpectExitAsync(join, 0, "has joined");
        Assert.False(File.Exists($"{FileOf(host)}.unfinished"));
    }

    public async Task AddAsync(int host, params string[] options)
    {
        var (invite, token) = await InviteAsync(1, options);
        await CompleteJoinAsync(host, token);
        await ExpectExitAsync(invite, 0, "has joined");
    }

    public async Task StartAsync(int host)
    {
        var socket = PathOf(host, "api.sock");
        File.Delete(socket);
        string[] role = host == Witness ? ["--witness"] : ["--node", $"n{host}", "--socket", socket];
        var daemon = DaemonProcess.Start(null, [.. role, "--config", FileOf(host), "--state-dir", PathOf(host, "state")]);
        _processes.Enqueue(($"daemon of n{host}", _daemons[host] = daemon));
        await Eventually.HoldsAsync("the socket", Deadline, () => host == Witness || File.Exists(socket), () => daemon.Log);
    }

    public Task CrashAsync(int host) => _daemons.TryRemove(host, out var daemon) ? KillAsync(daemon) : Task.CompletedTask;

    public DaemonProcess Mbr(int host, params string[] arguments)
    {
        var command = DaemonProcess.StartProgram(
            ExecutablesUnderTest.CliPath, null, null, [.. arguments, "--socket", PathOf(host, "api.sock"), "--timeout", "30s"]);
        _processes.Enqueue(($"n{host}# mbr {string.Join(' ', arguments)}", command));
        return command;
    }

    /// <summary>Waits until the node has quorum with the given votes.</summary>
    public Task WaitForVotesAsync(int host, int votes, int expected) => WaitForAsync(host, ["status", "--json"], text =>
    {
        using var status = JsonDocument.Parse(text);
        var root = status.RootElement.GetProperty("quorum");
        return root.GetProperty("quorate").GetBoolean()
            && (root.GetProperty("votes").GetInt32(), root.GetProperty("expected").GetInt32()) == (votes, expected);
    });

    /// <summary>Repeats a read-only command until its output meets the condition.</summary>
    public Task WaitForAsync(int host, string[] arguments, Func<string, bool> condition)
    {
        var text = "";
        return Eventually.HoldsAsync($"mbr {arguments[0]} on n{host}", Deadline, () =>
        {
            text = ExternalCommand.Execute(ExecutablesUnderTest.CliPath, [.. arguments, "--socket", PathOf(host, "api.sock")]).Output;
            return text.Length > 0 && condition(text);
        }, () => text);
    }

    public void Dispose()
    {
        foreach (var (title, process) in _processes)
        {
            output.WriteLine($"---- {title}\n{process.Log}");
            process.Stop();
        }

        Directory.Delete(_root, recursive: true);
        foreach (var (_, process) in _processes) process.Dispose();
    }

    public string[] DescribeHost(int host) => ["--name", $"n{host}", "--address", $"{_network}.{host}", "--no-start", .. LocateFiles(host)];

    public string[] LocateFiles(int host) => ["--config", FileOf(host), "--state-dir", PathOf(host, "state")];
}
