using System.Diagnostics;
using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;
using System.Net.Sockets;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Runs current daemons on an archive of the files that a cluster of an earlier release left (see Data/README.md).</summary>
internal sealed class UpgradedCluster : IAsyncDisposable
{
    private const int SignalInterrupt = 2;

    private readonly string _addresses;
    private readonly Dictionary<string, List<JsonElement>> _histories;
    private readonly List<DaemonProcess> _daemons = [];
    private readonly Socket _reservation = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);

    /// <summary>Unpacks an archive of a release without starting any daemon.</summary>
    /// <param name="archive">
    /// The file name without its extensions. Archives whose names begin with the same word use the same addresses.
    /// </param>
    public UpgradedCluster(string release, string archive)
    {
        _addresses = archive.Split('-')[0];
        using var stream =
            new GZipStream(File.OpenRead(ProgramsUnderTest.GetDataPath($"{release}/{archive}.tar.gz")), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(stream, Folder, overwriteFiles: false);
        foreach (var directory in Directory.GetDirectories(Folder, "*", SearchOption.AllDirectories))
            File.SetUnixFileMode(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        _histories = Directory.GetFiles(Folder, "history", SearchOption.AllDirectories)
            .ToDictionary(file => Path.GetRelativePath(Folder, file).Split('/')[0], ReadArchivedJsonLines);
    }

    public string Folder { get; } = Directory.CreateTempSubdirectory("membership-earlier-").FullName;

    private string Log => string.Join('\n', _daemons.Select(daemon => daemon.Log));

    /// <summary>Reads a text file from the unpacked archive.</summary>
    public string ReadArchivedFile(string path) => File.ReadAllText(Path.Combine(Folder, path));

    /// <summary>Reads a file of the unpacked archive that has one JSON document per line.</summary>
    public List<JsonElement> ReadArchivedJsonLines(string path) =>
        [.. ReadArchivedFile(path).Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonElement.Parse(line))];

    /// <summary>Waits until no other test uses the recorded addresses, and creates the cluster key.</summary>
    public async Task PrepareAsync()
    {
        await Eventually.HoldsAsync("the recorded addresses become free", ProgramsUnderTest.HangTimeout, TryReserveAddresses);
        RunMbrOrFail("key generate --out cluster.key");
    }

    /// <summary>Starts the daemon of a node. Programs in the folder <c>drbd-NODE</c> take precedence over those of the host.</summary>
    public void StartNode(string node, string configuration, params string[] options) =>
        Start(node, configuration, ["--node", node, "--socket", $"{Folder}/{node}.sock", .. options]);

    /// <summary>Starts the witness on the state directory <c>witness</c>.</summary>
    public DaemonProcess StartWitness(string configuration) => Start("witness", configuration, "--witness");

    /// <summary>Runs <c>mbr</c> against a node. No argument may contain a space.</summary>
    public (int Code, string Output, string Error) RunMbr(string command, string node = "n1") => ExternalCommand.Execute(
        "env", ProgramsUnderTest.HangTimeout,
        [
            "-C", Folder, $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}", $"MBR_SOCKET={Folder}/{node}.sock",
            $"MBR_DAEMON={ExecutablesUnderTest.DaemonPath}", ExecutablesUnderTest.CliPath, .. command.Split(' '),
        ]);

    /// <summary>Runs an <c>mbr</c> command that must succeed, and returns its output.</summary>
    public string RunMbrOrFail(string command, string node = "n1")
    {
        var (code, output, error) = RunMbr(command, node);
        return code == 0 ? output : throw new CommandFailedException($"mbr {command}: exit {code}\n{output}{error}");
    }

    /// <summary>Runs <c>mbr</c> against a node and parses its JSON output.</summary>
    public JsonElement QueryMbrJson(string command, string node = "n1") =>
        JsonElement.Parse(RunMbrOrFail($"{command} --json --timeout 30s", node));

    /// <summary>Repeats an <c>mbr</c> command until its JSON output meets the condition, and returns that output.</summary>
    public async Task<JsonElement> WaitForJsonAsync(string description, string command, Func<JsonElement, bool> holds, string node = "n1")
    {
        var output = "";
        await Eventually.HoldsAsync(description, ProgramsUnderTest.HangTimeout, () =>
        {
            if (!_daemons.TrueForAll(daemon => daemon.IsRunning)) throw new InvalidOperationException($"A daemon has exited:\n{Log}");
            output = RunMbr($"{command} --json", node).Output;
            return output.StartsWith('{') && holds(JsonElement.Parse(output));
        }, () => $"{output}\n{Log}");
        return JsonElement.Parse(output);
    }

    /// <summary>Asserts that the lock <c>report</c> gets a higher fencing token than the one in the archived file <c>token</c>.</summary>
    public void AssertFencingTokenIncreases()
    {
        var token = RunMbrOrFail("lock run report --wait 60s --timeout 30s -- printenv MBR_LOCK_TOKEN");

        Assert.True(
            ulong.Parse(token, CultureInfo.InvariantCulture) > ulong.Parse(ReadArchivedFile("token"), CultureInfo.InvariantCulture));
    }

    /// <summary>Asserts that each node lists all events of its archived history.</summary>
    public void AssertHistoriesAreListed()
    {
        Assert.NotEmpty(_histories);
        foreach (var (node, events) in _histories) AssertListed(node, events, "history --all --last 10000", "kind");
    }

    /// <summary>Asserts that the output of a command on a node lists each recorded event, with its time and the given keys.</summary>
    public void AssertListed(string node, List<JsonElement> recorded, string command, params string[] keys)
    {
        var listed = QueryMbrJson(command, node).GetProperty("events").EnumerateArray();

        Assert.NotEmpty(recorded);
        Assert.Empty(recorded.Select(Identity).Except(listed.Select(Identity)));

        string Identity(JsonElement historyEvent) =>
            $"{historyEvent.GetProperty("at").GetDateTimeOffset().ToUnixTimeMilliseconds()} "
            + string.Join(' ', keys.Select(historyEvent.GetProperty));
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            // SIGINT stops the resources at once. The keepers of these daemons would then idle for 20 s, so they are killed.
            foreach (var daemon in _daemons.Where(daemon => daemon.IsRunning)) LinuxSystemCalls.Signal(daemon.ProcessId, SignalInterrupt);
            await Eventually.HoldsAsync(
                "all daemons exit", ProgramsUnderTest.HangTimeout, () => !_daemons.Exists(daemon => daemon.IsRunning), () => Log);
            await Eventually.HoldsAsync("all keepers exit", ProgramsUnderTest.HangTimeout, () => KillKeepers() == 0);
        }
        finally
        {
            foreach (var daemon in _daemons) daemon.Dispose();
            _reservation.Dispose();
            Directory.Delete(Folder, recursive: true);
        }
    }

    // A test run in the background of a shell ignores SIGINT, and the daemon would inherit that.
    private DaemonProcess Start(string name, string configuration, params string[] options)
    {
        _daemons.Add(DaemonProcess.StartProgram("env", networkNamespace: null, errors: null,
        [
            "--default-signal=INT", $"PATH={Folder}/drbd-{name}:{Environment.GetEnvironmentVariable("PATH")}",
            ExecutablesUnderTest.DaemonPath, .. options, "--config", $"{Folder}/{configuration}", "--state-dir", $"{Folder}/{name}",
        ]));
        return _daemons[^1];
    }

    // Only processes that this cluster started have its temporary folder on their command line.
    private int KillKeepers()
    {
        var all = Process.GetProcesses();
        var keepers = Array.FindAll(all, UsesFolder);
        foreach (var keeper in keepers) keeper.Kill();
        foreach (var process in all) process.Dispose();
        return keepers.Length;
    }

    private bool UsesFolder(Process process)
    {
        try
        {
            return File.ReadAllText($"/proc/{process.Id}/cmdline").Contains($"{Folder}/", StringComparison.Ordinal);
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return false;   // The process has just exited.
        }
    }

    // The addresses are part of the recorded state, so test runs on one host must take turns. An abstract Unix socket serves as the mutex,
    // because a crash releases it too.
    private bool TryReserveAddresses()
    {
        try
        {
            _reservation.Bind(new UnixDomainSocketEndPoint($"\0membership-earlier-{_addresses}"));
            return true;
        }
        catch (SocketException taken) when (taken.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }
}
