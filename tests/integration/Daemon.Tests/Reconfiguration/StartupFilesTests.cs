using System.Security.Cryptography;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Distribution;
using Membership.Daemon.Reconfiguration;
using Membership.Distribution;
using Membership.Links;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>The choice between the committed copy and the configuration directory. Each file has its own cluster name.</summary>
public sealed class StartupFilesTests : IDisposable
{
    private static readonly ClusterKey First = new(1, true, SHA256.HashData("1"u8)), Second = new(2, true, SHA256.HashData("2"u8));

    private readonly string _state = Directory.CreateTempSubdirectory("membership-start-").FullName;
    private readonly ManagedDirectory _files;

    public StartupFilesTests()
    {
        _files = new ManagedDirectory(Path.Combine(Directory.CreateDirectory(Path.Combine(_state, "etc")).FullName, "m.yaml"));
        File.WriteAllText(_files.MarkerFile, "");
        new ConfigurationSource(_files, _state, null).SaveVersion(Install(2), CreateFile("v2"), static () => [Second]);
    }

    private string CopyPath => Path.Combine(_state, CommittedFiles.FileName);

    public void Dispose() => Directory.Delete(_state, recursive: true);

    [Fact]
    public void Edit_is_pending_unless_the_node_is_unmanaged_joining_or_asked_to_start_from_it()
    {
        File.WriteAllBytes(_files.ConfigurationFile, CreateFile("edited"));
        Assert.Equal("v2", Start());

        foreach (var marker in (string[])[_files.UnfinishedSetupFile, Path.Combine(_state, BundleDirectory.LocalStartMarker)])
        {
            File.WriteAllText(marker, "");
            Assert.Equal("edited", Start());
            File.Delete(marker);
        }

        File.Delete(_files.MarkerFile);
        Assert.Equal("edited", Start());
    }

    [Fact]
    public void Installation_that_a_crash_has_interrupted_counts_but_a_restored_backup_does_not()
    {
        Install(1);
        Assert.Equal("v2", Start());

        Install(3);
        Assert.Equal("v3", Start());
    }

    [Theory]
    [InlineData(-1, "edited")]
    [InlineData(1, "v2")]
    public void Upgrade_keeps_an_edit_only_if_the_earlier_daemon_has_started_from_it(int hoursAfterTheStart, string expected)
    {
        File.Delete(CopyPath);
        File.WriteAllText(Path.Combine(_state, "lock"), "");
        File.WriteAllBytes(_files.ConfigurationFile, CreateFile("edited"));
        var started = File.GetLastWriteTimeUtc(Path.Combine(_state, "lock"));
        File.SetLastWriteTimeUtc(_files.ConfigurationFile, started.AddHours(hoursAfterTheStart));

        var first = StartupFiles.Choose(_files.ConfigurationFile, _state);
        new ConfigurationSource(_files, _state, first.Committed).RecordStart(CreateFile(expected), [Second]);
        Assert.Equal(expected, first.ReadConfiguration(null).Configuration?.ClusterName);

        File.SetLastWriteTimeUtc(_files.ConfigurationFile, started.AddHours(-hoursAfterTheStart));
        Assert.Equal(expected, Start());
    }

    [Fact]
    public void Damaged_copy_is_reported_and_the_file_is_used()
    {
        var bytes = File.ReadAllBytes(CopyPath);
        bytes[bytes.Length / 2] ^= 1;
        File.WriteAllBytes(CopyPath, bytes);

        var files = StartupFiles.Choose(_files.ConfigurationFile, _state);

        Assert.Null(files.Committed);
        Assert.Contains("is damaged", files.Warning, StringComparison.Ordinal);
    }

    [Fact]
    public void Key_file_counts_only_if_it_has_retired_the_committed_key()
    {
        Assert.Equal(Second.Id, ReadActiveKey(First));
        Assert.Equal(First.Id, ReadActiveKey(First, Second with { Active = false, IsRetired = true }));
    }

    private static byte[] CreateFile(string cluster) =>
        Encoding.UTF8.GetBytes($"cluster: {cluster}\nkey_file: k\nnodes: [{{ name: n1, id: 1, links: [\"127.0.0.1:5405\"] }}]\n");

    /// <summary>Does what precedes the writing of the copy.</summary>
    private InstalledVersion Install(ulong version)
    {
        var file = CreateFile($"v{version}");
        var bundle = new Bundle(new BundleContent(file, new Dictionary<string, byte[]>()).Pack());
        var installed = new InstalledVersion(version, bundle.Digest, InstalledVersion.DigestOf(file));
        new BundleStore(_state).Save(bundle, new DesiredVersion(version, bundle.Digest, "root@n1"));
        File.WriteAllBytes(_files.ConfigurationFile, file);
        File.WriteAllText(_files.InstalledVersionFile, installed.Format());
        return installed;
    }

    private string? Start() => StartupFiles.Choose(_files.ConfigurationFile, _state).ReadConfiguration(null).Configuration?.ClusterName;

    private byte? ReadActiveKey(params ClusterKey[] inKeyFile)
    {
        var path = Path.Combine(_files.Location, "k");
        File.WriteAllText(path, KeyFile.Format(inKeyFile));
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return StartupFiles.Choose(_files.ConfigurationFile, _state).ReadKeys(path, out _)?.Single(static key => key.Active).Id;
    }
}
