using System.Security.Cryptography;
using Membership.Configuration;
using Membership.Links;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>The choice between the committed copy and the configuration directory.</summary>
public sealed class StartupFilesTests : IDisposable
{
    private static readonly ClusterKey First = new(1, true, SHA256.HashData("1"u8)), Second = NodeFiles.Key;

    private readonly NodeFiles _node = new();

    public StartupFilesTests() => _node.WriteCopy(_node.Install(2), "v2");

    public void Dispose() => _node.Dispose();

    [Fact]
    public void Edit_is_pending_unless_the_node_is_unmanaged_joining_or_asked_to_start_from_it()
    {
        _node.Write("edited");
        Assert.Equal("v2", Start());

        foreach (var marker in (string[])[_node.Etc.UnfinishedSetupFile, _node.LocalStartMarker])
        {
            File.WriteAllText(marker, "");
            Assert.Equal("edited", Start());
            File.Delete(marker);
        }

        File.Delete(_node.Etc.MarkerFile);
        Assert.Equal("edited", Start());
    }

    [Fact]
    public void Installation_that_a_crash_has_interrupted_counts_but_a_restored_backup_does_not()
    {
        _node.Install(1);
        Assert.Equal("v2", Start());

        _node.Install(3);
        Assert.Equal("v3", Start());
    }

    [Theory]
    [InlineData(-1, "edited")]
    [InlineData(1, "v2")]
    public void Upgrade_keeps_an_edit_only_if_the_earlier_daemon_has_started_from_it(int hoursAfterTheStart, string expected)
    {
        File.Delete(_node.CopyPath);
        File.WriteAllText(Path.Combine(_node.State, "lock"), "");
        _node.Write("edited");
        var started = File.GetLastWriteTimeUtc(Path.Combine(_node.State, "lock"));
        File.SetLastWriteTimeUtc(_node.Etc.ConfigurationFile, started.AddHours(hoursAfterTheStart));

        var first = _node.Open();
        Assert.Equal(expected, first.ReadAtStart(null, out _).Configuration?.ClusterName);
        first.RecordStart(NodeFiles.CreateFile(expected), [Second]);

        File.SetLastWriteTimeUtc(_node.Etc.ConfigurationFile, started.AddHours(-hoursAfterTheStart));
        Assert.Equal(expected, Start());
    }

    [Fact]
    public void Damaged_copy_is_reported_and_the_file_is_used()
    {
        _node.DamageCopy();

        var files = _node.Open();
        _ = files.ReadAtStart(null, out var warning);

        Assert.Null(files.Committed);
        Assert.Contains("is damaged", warning, StringComparison.Ordinal);
    }

    [Fact]
    public void Key_file_counts_only_if_it_has_retired_the_committed_key()
    {
        Assert.Equal(Second.Id, ReadActiveKey(First));
        Assert.Equal(First.Id, ReadActiveKey(First, Second with { Active = false, IsRetired = true }));
    }

    private string? Start() => _node.Open().ReadAtStart(null, out _).Configuration?.ClusterName;

    private byte? ReadActiveKey(params ClusterKey[] inKeyFile)
    {
        var path = Path.Combine(_node.Etc.Location, "k");
        File.WriteAllText(path, KeyFile.Format(inKeyFile));
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        var files = _node.Open();
        _ = files.ReadAtStart(null, out _);
        return files.ReadKeysAtStart(path, out _)?.Single(static key => key.Active).Id;
    }
}
