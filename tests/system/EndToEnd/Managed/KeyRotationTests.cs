using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary><c>mbr key rotate</c>, and the guard of a reload against a key that a member lacks.</summary>
[Trait("Depth", "system")]
public sealed class KeyRotationTests : IAsyncLifetime, IAsyncDisposable
{
    private const string KeyFile = "cluster.key";

    private readonly ManagedCluster _cluster = new();

    public Task InitializeAsync() => _cluster.Daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task IAsyncLifetime.DisposeAsync() => await DisposeAsync();

    [Fact]
    public async Task Rotation_keeps_the_view_needs_all_nodes_and_locks_the_old_key_out()
    {
        await _cluster.RunAsync(1, "resource add a consumer --yes");   // starts the keepers
        var (old, view) = (_cluster.Read(3, KeyFile), (await _cluster.Daemons.GetStatusAsync(1))?.View.Id);

        await _cluster.RunAsync(1, "key rotate", 0, "key 2 is active on n1, n2, n3");
        await _cluster.RunAsync(3, "key rotate --json", 0, "\"key_id\":3");

        Assert.Equal(view, (await _cluster.Daemons.GetStatusAsync(1))?.View.Id);
        Assert.Matches(@"\n1 retired \S+\n2 retired \S+\n3 active \S+\n$", Assert.Single(ReadKeyFiles().Distinct()));
        _cluster.Daemons.Kill(3);
        await _cluster.Daemons.WaitForQuorateViewAsync();
        await _cluster.RunAsync(1, "key rotate", 65, "n3 would miss the new key");
        _cluster.Write(3, KeyFile, old);
        await _cluster.RunAsync(3, $"config apply --local --yes {_cluster.GetFileOptions(3)}");
        _cluster.Daemons.Start(3);
        foreach (var node in (int[])[1, 3])
            await Eventually.HoldsAsync($"n{node} names the key", ManagedCluster.WaitTimeout, async () =>
                (await _cluster.ExecuteAsync(node, "problem list")).Text.Contains("wrong-key:n3", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Removal_rotates_the_key_once_all_other_nodes_run_and_the_removed_one_does_not()
    {
        var options = $"--yes --config {_cluster.GetPath(1)}";
        await _cluster.RunAsync(1, $"node add n4 127.0.2.14 --votes 0 {options}");
        _cluster.Daemons.Kill(3);
        await _cluster.Daemons.WaitForQuorateViewAsync();

        await _cluster.RunAsync(1, $"node remove n4 {options}", 0, "next: run mbr key rotate", "n3 would miss the new key");
        await _cluster.RunAsync(1, $"node remove n3 {options}", 0, "its key is no longer accepted");
        await _cluster.RunAsync(1, $"node remove n2 {options}", 0, "next: run mbr key rotate", "n2 is still running");

        Assert.Matches(@"\n1 retired \S+\n2 active \S+\n$", _cluster.Read(1, KeyFile));
    }

    [Fact]
    public async Task Key_that_only_one_node_has_is_refused_and_a_rotation_repairs_the_file()
    {
        var next = _cluster.GetPath(1, "next.key");
        await _cluster.RunAsync(1, $"key generate --out {next} --accepted {_cluster.GetPath(1, KeyFile)}");
        File.Move(next, _cluster.GetPath(1, KeyFile), overwrite: true);

        await _cluster.RunAsync(1, "config reload", 78, "does not have that key", "mbr key rotate");
        await _cluster.RunAsync(2, "key rotate");

        Assert.Single(
            ReadKeyFiles().Select(static text => text.Split('\n').Single(line => line.Contains(" active ") && line[0] != '#')).Distinct());
        _cluster.Daemons.Kill(1);
        await _cluster.Daemons.WaitForQuorateViewAsync();
        _cluster.Daemons.Start(1);
        await _cluster.Daemons.WaitForQuorateViewAsync();
    }

    [Fact]
    public async Task Key_that_was_copied_to_all_nodes_can_be_made_active_on_one_at_a_time()
    {
        var next = _cluster.GetPath(1, "next.key");
        await _cluster.RunAsync(1, $"key generate --out {next} --accepted {_cluster.GetPath(1, KeyFile)}");
        foreach (var node in ManagedCluster.Nodes) _cluster.Write(node, KeyFile, await File.ReadAllTextAsync(next));
        var view = (await _cluster.Daemons.GetStatusAsync(1))?.View.Id;

        await _cluster.RunAsync(1, "config reload");

        Assert.Equal(view, (await _cluster.Daemons.GetStatusAsync(1))?.View.Id);
    }

    private IEnumerable<string> ReadKeyFiles() => ManagedCluster.Nodes.Select(node => _cluster.Read(node, KeyFile));
}
