using System.Formats.Tar;
using System.IO.Compression;
using System.Text.Json;

namespace Membership.Cli.Tests.Report;

/// <summary>One run of <c>mbr report</c>, with the files of its archive by name.</summary>
internal sealed record UnpackedReport(MbrRun Run, IReadOnlyDictionary<string, string> Files)
{
    /// <summary>Returns the arguments for a report on <c>m.yaml</c> in the scratch directory.</summary>
    public static string[] GetArguments(ScratchDirectory scratch) =>
        ["report", scratch["r.tar.gz"], "--config", scratch["m.yaml"], "--state-dir", scratch.Folder];

    /// <summary>Returns a setup that finds only the programs in the scratch directory.</summary>
    public static MbrSetup CreateSetup(ScratchDirectory scratch, Cli.Run.IDaemonConnector daemons) =>
        new(daemons) { Environment = { ["PATH"] = scratch.Folder } };

    public static async Task<UnpackedReport> CreateAsync(ScratchDirectory scratch, Cli.Run.IDaemonConnector daemons) =>
        Read(scratch, await MbrRun.RunWithSetupAsync(CreateSetup(scratch, daemons), GetArguments(scratch)));

    public static UnpackedReport Read(ScratchDirectory scratch, MbrRun run)
    {
        Assert.True(run.ExitCode == 0, run.Error);
        using (var archive = new GZipStream(File.OpenRead(scratch["r.tar.gz"]), CompressionMode.Decompress))
            TarFile.ExtractToDirectory(archive, scratch.Folder, overwriteFiles: false);
        var folder = Assert.Single(Directory.GetDirectories(scratch.Folder, "mbr-report-*"));
        return new(run, new DirectoryInfo(folder).GetFiles().ToDictionary(file => file.Name, file => File.ReadAllText(file.FullName)));
    }

    /// <summary>Puts a journalctl into the scratch directory that prints the entries, newest first, and then runs a script.</summary>
    /// <param name="entries">Oldest first. The unit <c>init</c> stands for systemd itself.</param>
    public static void InstallJournal(ScratchDirectory scratch, IEnumerable<(string Unit, object Message)> entries, string script = "")
    {
        File.WriteAllLines(scratch["entries"], entries.Reverse().Select(static entry => JsonSerializer.Serialize(
            new Dictionary<string, object>
            {
                ["__REALTIME_TIMESTAMP"] = "1767355200123456",
                ["_PID"] = entry.Unit == "init" ? "1" : "70",
                ["_SYSTEMD_UNIT"] = $"{entry.Unit}.service",
                ["PRIORITY"] = "4",
                ["MESSAGE"] = entry.Message,
            })));
        File.WriteAllText(scratch["journalctl"], $"#!/bin/sh\n/bin/cat {scratch["entries"]}\n{script}\n");
        File.SetUnixFileMode(scratch["journalctl"], UnixFileMode.UserRead | UnixFileMode.UserExecute);
    }

    /// <summary>Checks that one line of the screen, and the same line in the archive, gives the reason for a missing part.</summary>
    public void AssertMissing(string part, string reason)
    {
        var line = Assert.Single(Run.Output.Split('\n'), each => each.Contains($" {part}", StringComparison.Ordinal));
        Assert.Contains(reason, line, StringComparison.Ordinal);
        Assert.Contains(line, Files["README.txt"], StringComparison.Ordinal);
    }
}
