using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests that a daemon that cannot run reports the cause and the remedy, and exits with the matching code.</summary>
public class StartupTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const int UsageExitCode = 64;
    private const int BadStateExitCode = 65;
    private const int IoErrorExitCode = 74;
    private const int BadConfigurationExitCode = 78;
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ViewTimeout = TimeSpan.FromSeconds(10);

    [RootFact]
    public async Task World_readable_key_file_is_rejected_with_the_chmod_command_to_fix_it()
    {
        Prepare(NamespaceClusterOptions.Wan with { NodeCount = 1 });
        File.SetUnixFileMode(
            Cluster.KeyPath, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);

        Node(1).Start();

        Assert.Equal(BadConfigurationExitCode, await Node(1).Daemon.WaitForExitAsync(ExitTimeout));
        Assert.Contains(Node(1).Daemon.LogLines, line => line.Text.Contains($"chmod 600 {Cluster.KeyPath}", StringComparison.Ordinal)
            || line.Text.Contains($"chmod 0600 {Cluster.KeyPath}", StringComparison.Ordinal));
    }

    [RootFact]
    public async Task Daemon_reports_every_configuration_error_with_its_line_and_exits()
    {
        Prepare(NamespaceClusterOptions.Wan with
        {
            NodeCount = 1,
            ExtraConfiguration = "quorun: { mode: majority }\napi: { socket: 7 seconds, colour: red }\n",
        });

        Node(1).Start();

        Assert.Equal(BadConfigurationExitCode, await Node(1).Daemon.WaitForExitAsync(ExitTimeout));
        Assert.Contains("membership.yaml:7", Node(1).Daemon.Log, StringComparison.Ordinal);
        Assert.Contains("quorum", Node(1).Daemon.Log, StringComparison.Ordinal);
        Assert.Contains("membership.yaml:8", Node(1).Daemon.Log, StringComparison.Ordinal);
        Assert.Contains("colour", Node(1).Daemon.Log, StringComparison.Ordinal);
    }

    [RootFact]
    public async Task An_unknown_option_is_a_usage_error()
    {
        Prepare(NamespaceClusterOptions.Wan with { NodeCount = 1 });

        Node(1).Start("--colour", "red");

        Assert.Equal(UsageExitCode, await Node(1).Daemon.WaitForExitAsync(ExitTimeout));
        Assert.Contains("--colour", Node(1).Daemon.Log, StringComparison.Ordinal);
    }

    [RootFact]
    public async Task Daemon_survives_one_corrupt_state_file_and_view_numbers_still_increase()
    {
        var before = await StartAsync(NamespaceClusterOptions.Wan with { NodeCount = 1 });
        await StopAsync();
        Corrupt(GetNewestStateFile());

        Node(1).Start();
        var after = await Cluster.WaitForViewAsync(ViewTimeout);

        Assert.True(after.Number > before.Number, $"{after.Number} after {before.Number}");
    }

    [RootFact]
    public async Task Daemon_refuses_to_start_when_both_state_files_are_corrupt()
    {
        await StartAsync(NamespaceClusterOptions.Wan with { NodeCount = 1 });
        await StopAsync();
        foreach (var file in GetStateFiles()) Corrupt(file);

        Node(1).Start();

        Assert.Equal(BadStateExitCode, await Node(1).Daemon.WaitForExitAsync(ExitTimeout));
        Assert.Contains(Node(1).StateDirectory, Node(1).Daemon.Log, StringComparison.Ordinal);
    }

    [RootFact]
    public async Task Second_daemon_on_the_same_state_directory_exits_and_the_first_keeps_running()
    {
        var before = await StartAsync(NamespaceClusterOptions.Wan with { NodeCount = 1 });

        using var second = DaemonProcess.Start(
            Cluster.Network.GetNamespaceName(1), "--config", Cluster.ConfigurationPath, "--node", Node(1).Name,
            "--state-dir", Node(1).StateDirectory, "--socket", Path.Combine(Cluster.Folder, "second.sock"));

        Assert.Equal(BadStateExitCode, await second.WaitForExitAsync(ExitTimeout));
        Assert.Equal(before.Id, (await Node(1).GetCurrentViewAsync())?.Id);
    }

    [RootFact]
    public async Task Full_disk_at_startup_makes_the_daemon_exit_with_path_and_cause()
    {
        Prepare(NamespaceClusterOptions.Wan with { NodeCount = 1, StateDirectorySize = "64k" });
        FillDisk();

        Node(1).Start();

        Assert.Equal(IoErrorExitCode, await Node(1).Daemon.WaitForExitAsync(ExitTimeout));
        Assert.Contains(Node(1).StateDirectory, Node(1).Daemon.Log, StringComparison.Ordinal);
        Assert.Contains("space", Node(1).Daemon.Log, StringComparison.OrdinalIgnoreCase);
    }

    [RootFact]
    public async Task Node_with_a_full_disk_exits_at_its_next_write_and_the_other_nodes_continue()
    {
        await StartAsync(NamespaceClusterOptions.Wan with { StateDirectorySize = "64k" });
        FillDisk();

        // Every restart moves on to a new block of ring sequence numbers. The next ring is beyond node 1's reservation, so node 1 must
        // write to disk.
        Node(3).Daemon.Terminate();
        await Node(3).Daemon.WaitForExitAsync(ExitTimeout);
        Node(3).Start();

        Assert.Equal(IoErrorExitCode, await Node(1).Daemon.WaitForExitAsync(ExitTimeout));
        Assert.Contains(Node(1).StateDirectory, Node(1).Daemon.Log, StringComparison.Ordinal);
        await Cluster.WaitForViewAsync(ViewTimeout, NodesOf(2, 3));
    }

    private async Task StopAsync()
    {
        Node(1).Daemon.Terminate();
        Assert.Equal(0, await Node(1).Daemon.WaitForExitAsync(ExitTimeout));
    }

    /// <summary>Returns the two generations of the ring state file, newest first. See docs/reference/state-directory.md.</summary>
    private FileInfo[] GetStateFiles()
    {
        FileInfo[] files =
            [.. new DirectoryInfo(Node(1).StateDirectory).GetFiles("ring.*").OrderByDescending(file => file.LastWriteTimeUtc)];
        Assert.Equal(2, files.Length);
        return files;
    }

    private FileInfo GetNewestStateFile() => GetStateFiles()[0];

    private static void Corrupt(FileInfo file)
    {
        var bytes = File.ReadAllBytes(file.FullName);
        bytes[bytes.Length / 2] ^= 0x40;
        File.WriteAllBytes(file.FullName, bytes);
    }

    private void FillDisk()
    {
        using var filler = new FileStream(
            Path.Combine(Node(1).StateDirectory, "filler"), FileMode.CreateNew, FileAccess.Write, FileShare.None, bufferSize: 0);
        try
        {
            while (true) filler.Write(new byte[4096]);
        }
        catch (IOException)
        {
            // The file system is now full, as intended.
        }
    }
}
