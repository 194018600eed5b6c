using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>A managed node starts from the committed version and keys. Its configuration directory only holds pending edits.</summary>
[Trait("Depth", "system")]
public sealed class CommittedStartTests : IAsyncLifetime, IAsyncDisposable
{
    private const string KeyFile = "cluster.key";

    private readonly ManagedCluster _cluster = new();

    public Task InitializeAsync() => _cluster.Daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task IAsyncLifetime.DisposeAsync() => await DisposeAsync();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Refused_edit_does_not_take_effect_at_a_restart(bool hasVersion)
    {
        if (hasVersion) await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        await Eventually.HoldsAsync("n3 has its copy", ManagedCluster.WaitTimeout, () => File.Exists(GetCopy(3)));
        _cluster.Write(3, "membership.yaml", _cluster.Read(3).Replace("127.0.2.13", "203.0.113.13", StringComparison.Ordinal));
        await _cluster.RunAsync(3, "config apply --yes", 65, "does not have the address");

        await _cluster.RestartAsync(3);
        await _cluster.WaitForAsync(1, "problem list", "on n3 has a change that was not applied");
        _cluster.Write(3, "membership.yaml", "damaged: [");
        await _cluster.RestartAsync(3);

        await _cluster.WaitForAsync(1, "problem list", "so it cannot be applied");
    }

    [Fact]
    public async Task Restored_configuration_directory_is_an_ordinary_edit()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        var backup = Directory.GetFiles(_cluster.GetPath(1, "")).ToDictionary(static path => Path.GetFileName(path), File.ReadAllText);
        await _cluster.RunAsync(1, _cluster.PrepareApply("# two\n"));
        await _cluster.RunAsync(1, "key rotate");
        foreach (var node in ManagedCluster.Nodes)
        {
            foreach (var (name, text) in backup) _cluster.Write(node, name, text);
        }

        await _cluster.RestartAsync(2);
        await _cluster.WaitForAsync(2, "problem list", "has other keys than those that the cluster uses");
        await _cluster.RunAsync(2, "config reload", 78, "mbr config apply");
        await _cluster.RunAsync(2, "resource add a consumer --yes", 65, "mbr config rollback 2 --overwrite");
        _cluster.AssertFiles("# one\n");

        await _cluster.RunAsync(2, "config apply --yes", 0, "- # two", "+ # one", "version 3 is active");
        await _cluster.RunAsync(3, "key rotate");
        await _cluster.RunAsync(1, "resource add a consumer --yes");
        await Eventually.HoldsAsync(
            "each node has withdrawn its report of the old keys", ManagedCluster.WaitTimeout,
            async () => !(await _cluster.RunAsync(1, "problem list")).Contains("file-mistake", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Edited_secret_is_distributed_only_on_request()
    {
        _cluster.Write(1, "db.secret", "current\n");
        await _cluster.RunAsync(1, "resource add a process command=[/bin/sleep,600] environment.PGPASSWORD=${secret_file:db.secret} --yes");
        _cluster.Write(2, "db.secret", "expired\n");
        await _cluster.WaitForAsync(1, "problem list", "mbr config rollback 1 --overwrite");

        await _cluster.RunAsync(2, "resource set a restarts=5 --yes", 65, "db.secret was edited by hand");
        await _cluster.RunAsync(2, "config rollback 1 --overwrite --yes");
        Assert.All(ManagedCluster.Nodes, node => Assert.Equal("current\n", _cluster.Read(node, "db.secret")));

        _cluster.Write(2, "db.secret", "next\n");
        await _cluster.RunAsync(2, "resource set a environment.PGPASSWORD=${secret_file:db.secret} --yes");
        Assert.All(ManagedCluster.Nodes, node => Assert.Equal("next\n", _cluster.Read(node, "db.secret")));
    }

    [Fact]
    public async Task Key_file_that_others_can_read_is_reported_and_prevents_no_start()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        File.SetUnixFileMode(_cluster.GetPath(3, KeyFile), UnixFileMode.UserRead | UnixFileMode.OtherRead);

        await _cluster.WaitForAsync(1, "problem list", "The key file of n3 is unusable");
        await _cluster.RestartAsync(3);
        await _cluster.RunAsync(1, "key rotate");

        Assert.False(File.GetUnixFileMode(_cluster.GetPath(3, KeyFile)).HasFlag(UnixFileMode.OtherRead));
    }

    [Fact]
    public async Task Nodes_start_from_their_files_on_request_until_the_next_version()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        var renumbered = _cluster.Read(1).Replace("127.0.2.", "127.0.3.", StringComparison.Ordinal);
        foreach (var node in ManagedCluster.Nodes) _cluster.Daemons.Kill(node);
        foreach (var node in ManagedCluster.Nodes)
        {
            _cluster.Write(node, "membership.yaml", renumbered);
            await _cluster.RunAsync(node, $"config apply --local --yes {_cluster.GetFileOptions(node)}", 0, "this node starts from");
            _cluster.Daemons.Start(node);
            await _cluster.WaitForAsync(node, "quorum status", $"{node} of 3 votes");
        }

        await _cluster.WaitForAsync(1, "problem list", "which differs from that version");
        await _cluster.RunAsync(2, "config apply --yes", 0, "version 2 is active");
        _cluster.Write(3, "membership.yaml", _cluster.Original);

        await _cluster.RestartAsync(3);
    }

    [Fact]
    public async Task Changes_made_while_unmanaged_survive_opting_in_again()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        foreach (var node in ManagedCluster.Nodes)
        {
            await _cluster.RunAsync(node, "cluster unmanage");
            _cluster.Write(node, "membership.yaml", _cluster.Original + "resources: [{ name: a, type: consumer }]\n");
        }

        await _cluster.RunAsync(1, "config reload");
        foreach (var node in ManagedCluster.Nodes) await _cluster.RunAsync(node, "cluster manage");
        await _cluster.RestartAsync(3);

        await _cluster.RunAsync(3, "resource add b consumer --yes");
        await _cluster.RunAsync(2, "resource show a");
    }

    [Fact]
    public async Task Node_without_a_copy_takes_the_stored_version_and_not_a_later_edit()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        _cluster.Daemons.Kill(3);
        File.Delete(GetCopy(3));   // as after an upgrade from 0.1.0
        _cluster.Write(3, "membership.yaml", "damaged: [");

        _cluster.Daemons.Start(3);

        await _cluster.WaitForAsync(3, "quorum status", "3 of 3 votes");
    }

    [Fact]
    public async Task First_change_of_a_rebuilt_cluster_can_be_rolled_back()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        foreach (var node in ManagedCluster.Nodes) _cluster.Daemons.Kill(node);
        foreach (var state in ManagedCluster.Nodes.Select(node => new FileInfo(GetCopy(node)).Directory!))
        {
            foreach (var file in state.GetFiles()) file.Delete();
            Directory.Delete(Path.Combine(state.FullName, "configurations"), recursive: true);
        }

        await _cluster.Daemons.StartAllAsync();
        Assert.DoesNotContain("not running", await _cluster.RunAsync(1, "config versions"), StringComparison.Ordinal);
        await _cluster.RunAsync(1, _cluster.PrepareApply("# two\n"));
        await _cluster.RunAsync(2, "config rollback --yes");

        _cluster.AssertFiles("# one\n");
    }

    private string GetCopy(int node) => Path.Combine(_cluster.Daemons.Folder, $"state{node}", "committed");
}
