using System.Diagnostics;
using System.Formats.Tar;
using System.IO.Compression;
using System.Net.Sockets;
using System.Text.Json;
using Membership.Namespaces;

namespace Membership.Packages.Tests.Surface;

/// <summary>Runs three current daemons on the state directories that an earlier release wrote (see Data/record-state.sh).</summary>
internal sealed class UpgradedCluster : IAsyncDisposable
{
    private const string MetricsEndpoint = "127.41.0.1:15406";

    private readonly List<DaemonProcess> _daemons = [];
    private readonly Socket _reservation = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);

    /// <summary>Unpacks the state archive of a release without starting any daemon.</summary>
    public UpgradedCluster(string release)
    {
        using var archive =
            new GZipStream(File.OpenRead(ProgramsUnderTest.GetDataPath($"{release}/cluster.tar.gz")), CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, Folder, overwriteFiles: false);
        foreach (var directory in Directory.GetDirectories(Folder, "*", SearchOption.AllDirectories))
            File.SetUnixFileMode(directory, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        File.WriteAllText(Path.Combine(Folder, "membership.yaml"),
            ReadArchivedFile("template.yaml").Replace("@FOLDER@", Folder, StringComparison.Ordinal));
    }

    public string Folder { get; } = Directory.CreateTempSubdirectory("membership-earlier-").FullName;

    public string Log => string.Join('\n', _daemons.Select(daemon => daemon.Log));

    /// <summary>Reads a text file from the unpacked archive.</summary>
    public string ReadArchivedFile(string path) => File.ReadAllText(Path.Combine(Folder, path));

    /// <summary>Runs <c>mbr</c> against n1 and parses its JSON output.</summary>
    public JsonElement QueryMbrJson(string command) =>
        JsonElement.Parse(ProgramsUnderTest.RunAndGetOutput(Folder, $"mbr {command} --json --timeout 30s"));

    /// <summary>Starts the daemons and waits until all are members and all enabled resources are running.</summary>
    public async Task StartAsync()
    {
        await Eventually.HoldsAsync("the recorded addresses become free", ProgramsUnderTest.HangTimeout, TryReserveAddresses);
        ProgramsUnderTest.RunAndGetOutput(Folder, "mbr key generate --out cluster.key");

        // The recorded state has a move to n2, which would end if n1 and n3 reached quorum without that node.
        StartDaemon("n1", "--page", MetricsEndpoint);
        StartDaemon("n2");
        await Eventually.HoldsAsync("two members", ProgramsUnderTest.HangTimeout, () => FindStatus(members: 2) is not null, () => Log);
        StartDaemon("n3");
        await Eventually.HoldsAsync("three members that run their resources", ProgramsUnderTest.HangTimeout, IsSettled, () => Log);
    }

    /// <summary>Fetches the Prometheus metrics of n1.</summary>
    public async Task<string> ReadMetricsAsync()
    {
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        return await client.GetStringAsync(new Uri($"http://{MetricsEndpoint}/metrics"));
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            // A graceful shutdown stops the resources. The keepers of these daemons would then idle for 20 s, so they are killed.
            foreach (var daemon in _daemons.Where(daemon => daemon.IsRunning)) daemon.Terminate();
            await Task.WhenAll(_daemons.Select(daemon => daemon.WaitForExitAsync(ProgramsUnderTest.HangTimeout)));
            await Eventually.HoldsAsync("all keepers exit", ProgramsUnderTest.HangTimeout, () => KillKeepers() == 0);
        }
        finally
        {
            foreach (var daemon in _daemons) daemon.Dispose();
            _reservation.Dispose();
            Directory.Delete(Folder, recursive: true);
        }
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

    private void StartDaemon(string node, params string[] options) => _daemons.Add(DaemonProcess.Start(null, [
        "--config", $"{Folder}/membership.yaml", "--node", node, "--state-dir", $"{Folder}/{node}", "--socket", $"{Folder}/{node}.sock",
        .. options]));

    private bool IsSettled() => FindStatus(members: 3)?.GetProperty("resources").EnumerateArray()
        .Count(resource => resource.GetProperty("state").ValueEquals("running")) == 3;

    /// <summary>Returns the status of n1 if its view has this number of members.</summary>
    private JsonElement? FindStatus(int members)
    {
        if (!_daemons.TrueForAll(daemon => daemon.IsRunning)) throw new InvalidOperationException($"A daemon has exited:\n{Log}");
        if (ProgramsUnderTest.Run(Folder, "mbr status --json").Output is not ['{', ..] output) return null;
        var status = JsonElement.Parse(output);
        var view = status.GetProperty("view");
        return view.ValueKind == JsonValueKind.Object && view.GetProperty("members").GetArrayLength() == members ? status : null;
    }

    // The addresses are part of the recorded state, so test runs on one host must take turns. An abstract Unix socket serves as the mutex,
    // because a crash releases it too.
    private bool TryReserveAddresses()
    {
        try
        {
            _reservation.Bind(new UnixDomainSocketEndPoint("\0membership-earlier-cluster"));
            return true;
        }
        catch (SocketException taken) when (taken.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }
}
