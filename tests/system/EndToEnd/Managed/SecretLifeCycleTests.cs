using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>When a secret that the cluster distributes takes effect, and when it is deleted.</summary>
[Trait("Depth", "system")]
public sealed class SecretLifeCycleTests : IAsyncLifetime, IAsyncDisposable
{
    private const string Secret = "db.secret", Record = ".installed-secrets";
    private const int KeptVersions = 20;

    private readonly ManagedCluster _cluster = new();

    private string Seen => Path.Join(_cluster.Daemons.Folder, "seen");

    public async Task InitializeAsync()
    {
        await _cluster.Daemons.StartAllAsync();
        _cluster.Write(1, Secret, "committed\n");
        await _cluster.RunAsync(1, _cluster.PrepareApply($$"""
            resources:
              - { name: app, type: process, only: n1, environment: { WORD: "${secret_file:{{Secret}}}" },
                  command: [/bin/sh, -c, "echo $WORD >{{Seen}}; exec sleep 600"] }

            """));
        await WaitForAsync("committed");
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task IAsyncLifetime.DisposeAsync() => await DisposeAsync();

    [Fact]
    public async Task Edit_takes_effect_with_its_commit_unless_it_is_older_than_the_record()
    {
        _cluster.Write(1, Secret, "edited\n");
        await RestartAsync("committed");
        await _cluster.RunAsync(1, "config apply --yes", 0, $"secret changed: {Secret}");
        await RestartAsync("edited");

        // An earlier release has no record.
        _cluster.Write(1, Secret, "before the upgrade\n");
        File.Delete(_cluster.GetPath(1, Record));
        await Eventually.HoldsAsync("n1 has a record", ManagedCluster.WaitTimeout, () => File.Exists(_cluster.GetPath(1, Record)));
        await RestartAsync("before the upgrade");
        await _cluster.RunAsync(1, "config rollback 2 --overwrite --yes");

        File.Delete(_cluster.GetPath(1, Secret));
        await _cluster.RunAsync(1, "resource set app restarts=2 --yes");
        await RestartAsync("edited");
    }

    [Fact]
    public async Task File_is_deleted_with_the_last_version_that_needs_it_unless_it_was_edited()
    {
        await _cluster.RunAsync(1, "resource remove app --yes");
        _cluster.Write(3, Secret, "for another purpose\n");
        for (var later = 2; later < KeptVersions; later++) await _cluster.RunAsync(1, _cluster.PrepareApply($"# {later}\n"));
        Assert.Equal([true, true, true], ListHolders());

        await _cluster.RunAsync(1, _cluster.PrepareApply("# last\n"));

        Assert.Equal([false, false, true], ListHolders());
    }

    private IEnumerable<bool> ListHolders() => ManagedCluster.Nodes.Select(node => File.Exists(_cluster.GetPath(node, Secret)));

    private async Task RestartAsync(string expected)
    {
        await _cluster.RunAsync(1, "resource stop app");
        File.Delete(Seen);
        await _cluster.RunAsync(1, "resource start app");
        await WaitForAsync(expected);
    }

    private async Task WaitForAsync(string expected)
    {
        await Eventually.HoldsAsync(
            "app has started", ManagedCluster.WaitTimeout, () => new FileInfo(Seen) is { Exists: true, Length: > 0 });
        Assert.Equal($"{expected}\n", await File.ReadAllTextAsync(Seen));
    }
}
