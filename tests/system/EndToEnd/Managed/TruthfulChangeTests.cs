using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>Tests that a change shows what it adds, undoes no other, and reports the nodes that it has missed.</summary>
[Trait("Depth", "system")]
public sealed class TruthfulChangeTests : IAsyncLifetime, IAsyncDisposable
{
    private readonly ManagedCluster _cluster = new("api: { tcp: \"{api}\", roles: { admin: [\"cert:ops\"] } }\n");

    public Task InitializeAsync() => _cluster.Daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task IAsyncLifetime.DisposeAsync() => await DisposeAsync();

    [Fact]
    public async Task Copy_of_the_installed_file_cannot_undo_a_later_change()
    {
        var template = _cluster.PrepareApply("# one\n");
        Assert.DoesNotContain("# mbr", await _cluster.RunAsync(1, template), StringComparison.Ordinal);
        await _cluster.RunAsync(2, template, 0, "nothing to apply");
        var (mine, theirs) = (_cluster.PrepareFile(_cluster.Read(1) + "# mine\n"), _cluster.PrepareFile(_cluster.Read(1) + "# theirs\n"));

        await _cluster.RunAsync(1, mine, 0, "version 2 is active");
        await _cluster.RunAsync(1, mine, 0, "nothing to apply");
        await File.AppendAllTextAsync(mine.Split(' ')[2], "# more\n");
        await _cluster.RunAsync(1, mine, 0, "version 3 is active");
        await _cluster.RunAsync(2, theirs, 75, "a copy of version 1", "--base 3");
        _cluster.AssertFiles("# one\n# mine\n# more\n");

        await _cluster.RunAsync(2, $"{theirs} --base 3");
        await _cluster.RunAsync(1, mine, 75);
        await _cluster.RunAsync(3, "config rollback 1 --yes");
        Assert.StartsWith("# mbr: version 5 ", _cluster.Read(3), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Copy_is_outdated_by_a_new_secret_and_by_a_stamp_from_before_a_rebuild()
    {
        const string Resource = "{ name: b, type: process, command: [/bin/sleep, '600'], environment: { A: '${secret_file:b.secret}' } }";
        var (secret, first) = (Path.Combine(_cluster.Daemons.Folder, "b.secret"), _cluster.PrepareApply($"resources: [{Resource}]\n"));
        await File.WriteAllTextAsync(secret, "old");
        await _cluster.RunAsync(1, first, 0, "version 1 is active");
        var copy = _cluster.Read(1) + "# edited\n";
        await File.WriteAllTextAsync(secret, "new");
        await _cluster.RunAsync(2, first, 0, "version 2 is active");
        await File.WriteAllTextAsync(secret, "old");

        await _cluster.RunAsync(1, _cluster.PrepareFile(copy), 75, "a copy of version 1");
        await _cluster.RunAsync(1, _cluster.PrepareFile(copy.Replace("version 1", "version 9", StringComparison.Ordinal)), 75);
        await _cluster.RunAsync(1, "config rollback --yes", 4, "has the same file");
    }

    [Fact]
    public async Task File_that_is_written_in_place_on_all_nodes_is_applied_once_and_not_saved_as_an_edit()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        var saved = Directory.GetFiles(_cluster.GetPath(2, ""), "*.edited-*");
        foreach (var text in (string[])[_cluster.Read(1) + "# by hand\n", _cluster.Original + "# by a tool\n"])
        {
            foreach (var node in ManagedCluster.Nodes) _cluster.Write(node, "membership.yaml", text);
            await _cluster.RunAsync(1, "config apply --yes", 0, "is active");
            await _cluster.RunAsync(2, "config apply --yes", 0, "nothing to apply");
        }

        Assert.Equal(_cluster.Original + "# by a tool\n", _cluster.Read(3));
        Assert.Equal(saved, Directory.GetFiles(_cluster.GetPath(2, ""), "*.edited-*"));
    }

    [Fact]
    public async Task Preview_has_only_the_warnings_that_its_change_adds()
    {
        const string Warning = "has no effect without prefer";
        await _cluster.RunAsync(1, "resource add a consumer failback=always --yes", 0, Warning);
        var draft = _cluster.PrepareFile(_cluster.Read(1).Replace(
            "resources:\n",
            "resources:\n  - { name: b, type: process, command: [/bin/sleep, \"600\"], environment: { A: \"${secret_file:b.secret}\" } }\n",
            StringComparison.Ordinal));
        await File.WriteAllTextAsync(Path.Combine(_cluster.Daemons.Folder, "b.secret"), "word");

        Assert.DoesNotContain("warning", await _cluster.RunAsync(1, $"{draft} --dry-run"), StringComparison.Ordinal);
        await _cluster.RunAsync(2, "resource remove a --yes");
        await _cluster.RunAsync(2, "config rollback --dry-run", 0, Warning);
    }

    [Fact]
    public async Task Without_resources_a_lost_node_fails_a_revocation_but_not_a_stop_once_it_is_confirmed_down()
    {
        _cluster.Daemons.Kill(3);
        await _cluster.Daemons.WaitForQuorateViewAsync();

        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        var revocation = _cluster.PrepareFile(_cluster.Original.Replace("cert:ops", "cert:new", StringComparison.Ordinal));
        await _cluster.RunAsync(1, revocation, 1, "is active", "has not reached n3", "cert:ops");
        await _cluster.RunAsync(1, "node confirm-down n3 --timeout 30s");
        await _cluster.RunAsync(1, "cluster stop --yes", 0, "absent and not reached: n3");
    }

    [Fact]
    public async Task Without_resources_standby_is_accepted_and_a_node_that_left_cleanly_fails_no_stop()
    {
        await _cluster.RunAsync(3, "node stop");
        await _cluster.WaitForAsync(1, "quorum status", "2 of 3 votes");

        await _cluster.RunAsync(1, "node standby n2", 0, "n2 is in standby");
        await _cluster.RunAsync(2, "resource list --json", 0, "\"standby\":true");
        await _cluster.RunAsync(1, "cluster stop --yes", 0, "absent and not reached: n3");
    }
}
