using System.Formats.Tar;
using System.Text;
using Membership.Cli.Access;
using Membership.Cli.Backup;
using Membership.Cli.Run;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Cli.Tests.Backup;

/// <summary>Tests the archive, and what <c>mbr cluster restore</c> accepts. EndToEnd's BackupTests restore real daemons.</summary>
public sealed class RestoreTests : IDisposable
{
    private const string Text = """
        cluster: web
        key_file: web.key
        nodes: [{ name: n1, id: 1, links: ["127.0.0.1:5405"] }]
        resources: [{ name: job, type: process, command: [/bin/true], environment: { A: "${secret_file:job.secret}" } }]

        """;

    private static readonly ClusterBackup Sample = new(
        new BackupManifest(1, "0.2.0", "web", MbrSetup.CreateStoppedClock().GetUtcNow(), Managed: true),
        new BundleContent(Encoding.UTF8.GetBytes(Text), new Dictionary<string, byte[]> { ["job.secret"] = [1, 2] }),
        Encoding.UTF8.GetBytes(KeyFileEntry.Generate(1).Render(isActive: true)), [new SavedCheckpoint("cursor", [0, 255], 1UL << 60)]);

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Restore_writes_private_files_and_can_be_repeated()
    {
        foreach (var run in (MbrRun[])[await RestoreAsync(Sample), await RestoreAsync(Sample)])
            Assert.Equal((0, 1), (run.ExitCode, run.Json.GetProperty("checkpoints").GetInt32()));

        Assert.Equal(["job.secret", "managed", "membership.yaml", "web.key"], ListFiles("etc"));
        Assert.Equal(Text, await File.ReadAllTextAsync(_scratch["etc/membership.yaml"]));
        Assert.Equal(Sample.Manifest.Created, new ManagedDirectory(_scratch["etc/membership.yaml"]).ReadBackupDate());
        Assert.All(
            ["etc/job.secret", "etc/membership.yaml", "etc/web.key", "state/checkpoints.restored", "state/tables.restored"],
            (string file) => Assert.Equal(NewFile.SecretMode, File.GetUnixFileMode(_scratch[file])));
        Assert.Equal(Sample.EncodeCheckpoints(), await File.ReadAllBytesAsync(_scratch["state/checkpoints.restored"]));
    }

    [Fact]
    public void Damage_or_truncation_is_detected_or_changes_no_content()
    {
        var archive = BackupArchive.Pack(Sample);
        var rejected = 0;
        for (var at = 0; at < archive.Length; at++)
        {
            byte[] damaged = [.. archive];
            damaged[at] ^= 1;
            foreach (var bytes in (byte[][])[damaged, archive[..at]])
            {
                try
                {
                    Assert.Equal(Describe(Sample), Describe(BackupArchive.Unpack(bytes)));
                }
                catch (InvalidDataException)
                {
                    rejected++;
                }
            }
        }

        Assert.True(rejected > archive.Length / 2);

        static string Describe(ClusterBackup each) => $"{each.Manifest} {each.Checkpoints.Single().Version} " + Convert.ToHexString(
            [.. each.Files.File, .. each.Files.Secrets["job.secret"], .. each.Keys, .. each.Checkpoints.Single().Value]);
    }

    [Theory]
    [InlineData("../outside", "unexpected entry secrets/../outside")]
    [InlineData("/outside", "unexpected entry")]
    [InlineData("..", "unexpected entry")]
    [InlineData("managed", "does not name")]
    public async Task Secret_that_the_configuration_does_not_name_is_rejected(string name, string error)
    {
        var files = Sample.Files with { Secrets = new Dictionary<string, byte[]> { [name] = [1] } };

        AssertRefused(await RestoreAsync(Sample with { Files = files }), 65, error);
    }

    [Fact]
    public async Task Foreign_archive_is_rejected()
    {
        using var links = new MemoryStream();
        await using (var writer = new TarWriter(links, leaveOpen: true))
            await writer.WriteEntryAsync(new GnuTarEntry(TarEntryType.SymbolicLink, "secrets") { LinkName = _scratch.Folder });

        AssertRefused(await RestoreAsync(links.ToArray()), 65, "not a regular file");
        AssertRefused(await RestoreAsync([]), 65, "MB1921");
        AssertRefused(await RestoreAsync(Encoding.UTF8.GetBytes(Text)), 65, "MB1921");
        AssertRefused(await RestoreAsync(ChecksummedTar.Pack(new() { ["a"] = [1] }, DateTimeOffset.UnixEpoch)), 65, "membership-backup");
    }

    [Fact]
    public async Task Content_that_no_daemon_could_use_is_rejected()
    {
        AssertRefused(await RestoreAsync(Sample with { Manifest = Sample.Manifest with { Format = 3 } }), 65, "cannot read its format");
        AssertRefused(await RestoreAsync(Sample with { Keys = [] }), 65, "key file is invalid");
        AssertRefused(await RestoreAsync(WithText("cluster: web")), 65, "configuration is invalid");
        AssertRefused(await RestoreAsync(Sample with { Checkpoints = [new("a", new byte[2049], 1)] }), 65, "checkpoints.json");
        AssertRefused(await RestoreAsync(Sample with { Checkpoints = [new("a", [], 1), new("a", [], 2)] }), 65, "checkpoints.json");
    }

    [Fact]
    public async Task Key_file_outside_the_directory_and_another_node_are_refused()
    {
        AssertRefused(await RestoreAsync(WithText(Text.Replace("web.key", "../web.key", StringComparison.Ordinal))), 78, "is outside");
        AssertRefused(await RestoreAsync(WithText(Text.Replace("n1", "n2", StringComparison.Ordinal))), 78, "none of the backup's nodes");
    }

    [Fact]
    public async Task Clock_behind_the_backup_is_refused_unless_it_is_ignored()
    {
        var future = Sample with { Manifest = Sample.Manifest with { Created = Sample.Manifest.Created.AddHours(1) } };

        AssertRefused(await RestoreAsync(future), 78, "fencing tokens");
        Assert.Equal(0, (await RestoreAsync(future, "--ignore-clock")).ExitCode);
    }

    [Theory]
    [InlineData("state/ring.0")]
    [InlineData("state/node/ring.0")]
    [InlineData("state/configurations/1")]
    public async Task State_is_never_overwritten(string file)
    {
        Write(file, "");

        var run = await RestoreAsync(Sample, "--overwrite");

        Assert.Equal(78, run.ExitCode);
        Assert.Contains("is not empty", run.Error, StringComparison.Ordinal);
        Assert.Empty(ListFiles("etc"));
    }

    [Fact]
    public async Task Key_file_with_the_same_keys_and_other_comments_is_kept()
    {
        var text = $"# written by hand\n{Encoding.UTF8.GetString(Sample.Keys)}";
        Write("etc/web.key", text);

        Assert.Equal(0, (await RestoreAsync(Sample)).ExitCode);

        Assert.Equal(["job.secret", "managed", "membership.yaml", "web.key"], ListFiles("etc"));
        Assert.Equal(text, await File.ReadAllTextAsync(_scratch["etc/web.key"]));
    }

    [Fact]
    public async Task Other_files_are_replaced_only_on_request_and_are_kept()
    {
        Write("etc/web.key", "newer key");
        Write("etc/membership.yaml", "newer file");

        Assert.Equal(78, (await RestoreAsync(Sample)).ExitCode);
        Assert.Equal(["membership.yaml", "web.key"], ListFiles("etc"));
        Assert.Equal(0, (await RestoreAsync(Sample, "--overwrite")).ExitCode);

        Assert.Equal("newer key", await File.ReadAllTextAsync(_scratch["etc/web.key.old"]));
        Assert.Equal("newer file", await File.ReadAllTextAsync(_scratch["etc/membership.yaml.old"]));
        Assert.Equal(Sample.Keys, await File.ReadAllBytesAsync(_scratch["etc/web.key"]));
    }

    [Fact]
    public void Backup_replaces_an_earlier_one_and_nothing_else()
    {
        Write("other", Text);
        File.CreateSymbolicLink(_scratch["link"], _scratch["web.tar"]);

        BackupArchive.Write(_scratch["web.tar"], Sample);
        BackupArchive.Write(_scratch["web.tar"], Sample with { Checkpoints = [] });

        Assert.Empty(BackupArchive.Read(_scratch["web.tar"]).Checkpoints);
        Assert.Equal(NewFile.SecretMode, File.GetUnixFileMode(_scratch["web.tar"]));
        Assert.All(["other", "link", "missing/web.tar"], (string name) =>
            Assert.Throws<CliException>(() => BackupArchive.Write(_scratch[name], Sample)));
        Assert.Equal(["link", "other", "web.tar"], ListFiles(""));
    }

    [Fact]
    public void Backup_does_not_replace_a_fuller_one()
    {
        var full = Sample with { Commands = new SavedCommands([], ["n1"]) };
        BackupArchive.Write(_scratch["web.tar"], full);

        var foreign = full with { Manifest = full.Manifest with { Cluster = "db" } };
        Assert.All(
            [full with { Checkpoints = [], OmitsCheckpoints = true }, Sample, foreign],
            (ClusterBackup poorer) => Assert.Same(
                ErrorCatalogue.BackupIsPoorer, Assert.Throws<CliException>(() => BackupArchive.Write(_scratch["web.tar"], poorer)).Entry));
        Assert.Equal(BackupArchive.Pack(full), File.ReadAllBytes(_scratch["web.tar"]));
    }

    [Fact]
    public async Task Resource_without_a_record_is_put_on_hold()
    {
        var recorded = Sample with { Commands = new SavedCommands([new SavedResource("job", false, false, null, [])], []) };

        Assert.Equal("""["job"]""", (await RestoreAsync(Sample)).Json.GetProperty("held_for_review").GetRawText());
        Assert.Equal(0, (await RestoreAsync(recorded)).Json.GetProperty("held_for_review").GetArrayLength());
    }

    [Fact]
    public void Commands_of_the_table_reach_the_archive()
    {
        V1.BalancerServer[] servers =
        [
            new() { Name = "a", Mode = V1.BalancerServerMode.Enabled, Weight = 1, ConfiguredWeight = 1 },
            new() { Name = "b", Mode = V1.BalancerServerMode.Drained, Weight = 1, ConfiguredWeight = 1 },
            new() { Name = "c", Mode = V1.BalancerServerMode.Disabled, Weight = 0, ConfiguredWeight = 1 },
        ];
        var table = new V1.ResourceTable
        {
            Resources = { new V1.ResourceStatus { Name = "job", Held = true, MovedTo = 1, Balancer = new() { Servers = { servers } } } },
            Nodes = { new V1.ResourceNode { Node = 1, Name = "n1" }, new V1.ResourceNode { Node = 2, Name = "n2", Standby = true } },
        };

        var saved = BackupArchive.Unpack(BackupArchive.Pack(Sample with { Commands = CommandCollector.Collect(table) })).Commands;

        Assert.NotNull(saved);
        Assert.Equal(["n2"], saved.Standby);
        var job = Assert.Single(saved.Resources);
        Assert.Equal(("job", false, true, "n1"), (job.Name, job.Stopped, job.Held, job.MovedTo));
        Assert.Equal([new SavedServer("b", true, false, null), new SavedServer("c", false, true, 0)], job.Servers);
    }

    private static ClusterBackup WithText(string text) => Sample with { Files = Sample.Files with { File = Encoding.UTF8.GetBytes(text) } };

    private Task<MbrRun> RestoreAsync(ClusterBackup backup, params string[] options) => RestoreAsync(BackupArchive.Pack(backup), options);

    private async Task<MbrRun> RestoreAsync(byte[] archive, params string[] options)
    {
        await File.WriteAllBytesAsync(_scratch["web.tar"], archive);
        return await MbrRun.RunWithDaemonsAsync(
            new DaemonConnector(static _ => null),
            [
                "cluster", "restore", _scratch["web.tar"], "--yes", "--json", "--name", "n1", "--no-start", "--config",
                _scratch["etc/membership.yaml"], "--state-dir", _scratch["state"], "--socket", _scratch["api.sock"], .. options,
            ]);
    }

    private void AssertRefused(MbrRun run, int exitCode, string error)
    {
        Assert.Contains(error, run.Error, StringComparison.Ordinal);
        Assert.Equal(exitCode, run.ExitCode);
        Assert.Equal(["web.tar"], ListFiles(""));
    }

    private void Write(string file, string text)
    {
        new FileInfo(_scratch[file]).Directory?.Create();
        File.WriteAllText(_scratch[file], text);
    }

    private string[] ListFiles(string folder) =>
        [.. new DirectoryInfo(_scratch[folder]).GetFileSystemInfos().Select(static each => each.Name).Order(StringComparer.Ordinal)];
}
