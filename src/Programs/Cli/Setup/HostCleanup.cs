using Membership.Cli.Configuration;
using Membership.Configuration;
using Membership.Linux;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>Deletes what <c>init</c> or <c>join</c> has put on a node or a witness. Files that an operator manages are refused.</summary>
/// <param name="configurationFile">Is renamed last, so that an interrupted cleanup can be repeated.</param>
/// <param name="stateDirectory">Is emptied.</param>
/// <param name="files">The other files, in the order of their deletion.</param>
/// <param name="units">The systemd units, in the order in which they stop.</param>
internal sealed class HostCleanup(string configurationFile, string stateDirectory, string[] files, string[] units)
{
    /// <summary>An operator who copies the units by hand may have left this one out.</summary>
    private const string PageUnit = "membership-page";

    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan ReloadTimeout = TimeSpan.FromMinutes(2);

    public IReadOnlyList<string> Paths => [stateDirectory, .. files.Where(File.Exists)];

    public static HostCleanup Plan(LocalVersions node, bool mayBeWitness)
    {
        var (directory, file) = (node.Files, node.Files.ConfigurationFile);
        if (mayBeWitness && !File.Exists(file) && JoiningWitness.ListFiles(HostOptions.WitnessFile) is { } witnessFiles)
            return new(HostOptions.WitnessFile, HostOptions.WitnessStateDirectory, witnessFiles, ["membership-witness"]);
        if (!File.Exists(file))
            throw SetupReports.Fail($"{file} does not exist", "this host is in no cluster, so nothing needs to be done");
        string[] units = [PageUnit, "membershipd", "membership-keeper"];
        string[] records =
        [
            directory.InstalledSecretsFile, directory.InstalledVersionFile, directory.UnfinishedSetupFile,
            new RestoredCheckpointsFile(node.StateDirectory).Location, new RestoredTablesFile(node.StateDirectory).Location,
        ];
        // A purge of the package deletes the marker and the state. Nothing then shows who wrote the key and the secrets, so they stay.
        if (!directory.IsManaged)
            return NodeState.Exists(node.StateDirectory)
                ? throw new CliException(ErrorCatalogue.NotManaged)
                : new(file, node.StateDirectory, records, units);
        var secrets = node.ReadState().Stored.SelectMany(version => node.Find(version.Version)?.Secrets.Keys ?? []).Distinct();
        string[] keys = [ClusterFile.Read(file).KeyFile, .. secrets.Select(name => Path.Join(directory.Location, name))];
        return new(file, node.StateDirectory, [.. keys.SelectMany(static key => new[] { key, $"{key}.old" }), .. records], units);
    }

    public async Task StopUnitsAsync(CancellationToken cancellationToken)
    {
        foreach (var unit in units)
        {
            if (unit == PageUnit && !await IsInstalledAsync(unit, cancellationToken)) continue;
            await HostSetup.RunSystemctlAsync("disable", unit, cancellationToken);
            await HostSetup.RunSystemctlAsync("stop", unit, cancellationToken);
        }
    }

    /// <summary>Lets systemd start the exclusive units again. Call it once the daemon has stopped.</summary>
    /// <param name="isPackaged">systemd has run the daemon, whose keeper then has the default directory.</param>
    public async Task RemoveGatesAsync(bool isPackaged, CancellationToken cancellationToken)
    {
        var gates = new UnitGateFiles(
            isPackaged ? UnitGateFiles.DefaultKeeperDirectory : Path.GetFullPath(Path.Join(stateDirectory, "keeper")));
        var gated = gates.ListUnits();
        foreach (var unit in gated)
        {
            try
            {
                gates.Delete(unit);
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", gates.GetPath(unit)), ("detail", error.Message));
            }
        }

        // A repeated command makes up for a reload that has failed.
        if (gated.Count == 0 && !isPackaged) return;
        if ((await new CapturedProgram(["systemctl", "daemon-reload"], ReloadTimeout).RunAsync(cancellationToken)).ExitCode != 0)
            throw SetupReports.Fail("systemctl daemon-reload failed", "run it yourself, then repeat the command");
    }

    /// <summary>Deletes the files once no daemon uses them, and returns the new name of the configuration.</summary>
    public async Task<string> RunAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        try
        {
            for (var began = time.GetTimestamp(); IsStateLocked();
                await Task.Delay(TimeSpan.FromMilliseconds(100), time, cancellationToken))
            {
                if (time.GetElapsedTime(began) > ExitTimeout)
                    throw SetupReports.Fail($"a daemon is still using {stateDirectory}", "stop it, then repeat the command");
            }

            foreach (var file in files.Where(File.Exists)) DurableFile.Delete(file);
            EmptyStateDirectory();
            var saved = $"{configurationFile}.left";
            File.Move(configurationFile, saved, overwrite: true);
            DurableFile.Delete(new ManagedDirectory(configurationFile).MarkerFile);
            return saved;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", stateDirectory), ("detail", error.Message));
        }
    }

    private static async Task<bool> IsInstalledAsync(string unit, CancellationToken cancellationToken)
    {
        var query = new CapturedProgram(["systemctl", "show", "--property=LoadState", "--value", unit], ExitTimeout);
        return (await query.RunAsync(cancellationToken)).Output.Trim() != "not-found";
    }

    private bool IsStateLocked()
    {
        var descriptor = FileCalls.Open(Path.Join(stateDirectory, "lock"), FileCalls.ReadOnly | FileCalls.CloseOnExec, 0);
        if (descriptor < 0) return false;
        var isLocked = FileCalls.Lock(descriptor, FileCalls.LockExclusive | FileCalls.LockNonblocking) != 0;
        _ = Libc.Close(descriptor);
        return isLocked;
    }

    /// <summary>Only a directory with a daemon's lock file is touched, so a mistyped path loses nothing. That file goes last.</summary>
    private void EmptyStateDirectory()
    {
        if (!File.Exists(Path.Join(stateDirectory, "lock"))) return;
        if (new DirectoryInfo(Path.Join(stateDirectory, "keeper", "log")) is { Exists: true } output) output.Delete(recursive: true);
        var entries = new DirectoryInfo(stateDirectory).GetFileSystemInfos().OrderBy(static entry => entry.Name == "lock");
        foreach (var entry in entries.Where(static entry => entry is FileInfo || entry.Name == "configurations"))
        {
            if (entry is DirectoryInfo inner) inner.Delete(recursive: true);
            else entry.Delete();
        }
    }
}
