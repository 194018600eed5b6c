using System.Diagnostics;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>Tests that a draft has no effect before its commit, and a new health check none before it has passed.</summary>
[Trait("Depth", "system")]
public sealed class DraftTests : IAsyncLifetime, IAsyncDisposable
{
    private const string Sleep = "type: process, command: [/usr/bin/sleep, infinity]";
    private const string Password = "environment: { PGPASSWORD: \"${secret_file:db.secret}\" }";

    private readonly ManagedCluster _cluster = new();

    public Task InitializeAsync() => _cluster.Daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task IAsyncLifetime.DisposeAsync() => await DisposeAsync();

    [Fact]
    public async Task Secret_beside_a_draft_reaches_the_nodes_only_with_the_commit()
    {
        var (apply, secret) = (Apply($"name: app, {Sleep}, {Password}"), GetPath("db.secret"));
        await File.WriteAllTextAsync(secret, "old");
        await _cluster.RunAsync(1, apply, 0, "secret changed: db.secret", "app is running");

        await File.WriteAllTextAsync(secret, "new");
        await _cluster.RunAsync(1, $"{apply} --dry-run", 0, "secret changed: db.secret");
        await _cluster.RunAsync(1, Apply($"name: app, type: process, command: [/usr/bin/slep], {Password}"), 65, "slep");
        AssertSecrets("old");

        _cluster.Write(1, "db.secret", "by hand");
        await _cluster.RunAsync(1, apply, 65, "db.secret was edited by hand", "--overwrite");
        _cluster.Write(2, "db.secret", "only on n2");
        await _cluster.RunAsync(1, $"{apply} --overwrite");
        AssertSecrets("new");
        Assert.Equal([["by hand"], ["only on n2"], []], ManagedCluster.Nodes.Select(node =>
            Directory.GetFiles(_cluster.GetPath(node, ""), "db.secret.edited-*").Select(File.ReadAllText).ToList()));

        await File.WriteAllTextAsync(secret, "of another user");
        using (var chown = Process.Start("chown", ["nobody", secret])) await chown.WaitForExitAsync();
        await _cluster.RunAsync(1, Apply($"name: app, {Sleep}, {Password}, restarts: 1"), 0, "db.secret is not used");
        AssertSecrets("new");

        // Only a file that the cluster does not distribute can be missing.
        var own = GetPath("own.secret");
        File.Copy(_cluster.GetPath(1, "db.secret"), own);
        await _cluster.RunAsync(1, Apply($"name: app, {Sleep}, {Password.Replace("db.secret", own, StringComparison.Ordinal)}"));
        File.Delete(own);
        await _cluster.WaitForAsync(1, "resource show app --json", "secret-missing");
    }

    [Fact]
    public async Task Secret_that_is_in_no_version_yet_is_not_called_an_edit_and_a_check_that_reads_it_gets_a_warning()
    {
        const string Warning = "health check of app uses the new db.secret at once";
        var apply = Apply($"name: app, {Sleep}, {Password}, health: {{ command: [/bin/true] }}");
        foreach (var node in ManagedCluster.Nodes) _cluster.Write(node, "db.secret", "old");
        await File.WriteAllTextAsync(GetPath("db.secret"), "new");
        await _cluster.RunAsync(1, apply, 65, "db.secret is in no version yet");

        Assert.DoesNotContain(Warning, await _cluster.RunAsync(1, $"{apply} --overwrite", 0, "app is running"), StringComparison.Ordinal);

        await File.WriteAllTextAsync(GetPath("db.secret"), "newer");
        await _cluster.RunAsync(1, $"{apply} --dry-run", 0, Warning);
    }

    [Fact]
    public async Task Change_that_weakens_the_cluster_is_announced_and_refused_on_request()
    {
        const string Removal = "node remove n3 --yes";
        var files = $"--config {_cluster.GetPath(1)}";

        await _cluster.RunAsync(1, $"{Removal} {files} --refuse-weaker", 65, "MB1849", "0 node failures instead of 1");
        await _cluster.RunAsync(1, $"{Removal} {files} --dry-run", 0, "weaker: quorum would survive 0 node failures instead of 1");
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n") + " --refuse-weaker --keep-witness --json", 0, "\"weakenings\":[]");

        _cluster.AssertFiles("# one\n");
    }

    [Fact]
    public async Task New_check_is_tried_on_the_owner_and_takes_effect_only_when_it_has_passed()
    {
        var (old, next) = (GetPath("old"), GetPath("next"));
        await File.WriteAllTextAsync(old, "");
        await _cluster.RunAsync(1, ApplyCheck($"test -e {old}"), 0, "app is running on n2");

        var log = GetPath("log");
        await _cluster.RunAsync(1, ApplyCheck($"echo $MEMBERSHIP_NODE >>{log}") + " --dry-run");
        await _cluster.RunAsync(1, ApplyCheck($"echo $MEMBERSHIP_NODE >>{log}", ", directory: /tmp") + " --dry-run", 0, "app restarts");
        Assert.Equal("n2\n", await File.ReadAllTextAsync(log));

        await _cluster.RunAsync(1, ApplyCheck($"test -e {next}"), 0, "new health check of app has not passed on n2", "is active");
        await _cluster.WaitForAsync(3, "problem list --json", "resource-new-check-fails:app");
        await _cluster.RunAsync(1, "resource move app n3");
        await _cluster.WaitForAsync(1, "problem list", "has not passed on n3");

        // The previous check still decides. Correcting the check of a held resource is no error.
        await _cluster.RunAsync(1, "resource hold app");
        File.Delete(old);
        await _cluster.WaitForAsync(1, "resource show app", "fails its check");
        await _cluster.RunAsync(1, "resource set app health.fall=2 --yes");
        await File.WriteAllTextAsync(next, "");
        await _cluster.WaitForAsync(1, "resource show app", "running on n3");
        await Namespaces.Eventually.HoldsAsync("the warning has ended", ManagedCluster.WaitTimeout, async () =>
            !(await _cluster.ExecuteAsync(1, "problem list --json")).Text.Contains("new-check-fails", StringComparison.Ordinal));

        File.Delete(next);
        await _cluster.WaitForAsync(1, "resource show app", "fails its check");
    }

    [Fact]
    public async Task Mount_point_that_the_keeper_would_refuse_is_refused_in_the_dry_run()
    {
        var (link, file) = (GetPath("link"), GetPath("file"));
        Directory.CreateSymbolicLink(link, _cluster.Daemons.Folder);
        await File.WriteAllTextAsync(file, "");

        await _cluster.RunAsync(1, ApplyMount($"{link}/data"), 65, "data could not start", "contains a symbolic link");
        await _cluster.RunAsync(1, ApplyMount(file), 65, "is a file");
        await _cluster.RunAsync(1, ApplyMount(GetPath("data")), 0, "dry run");

        string ApplyMount(string path) => Apply($"name: data, type: mount, device: /dev/disk/by-id/absent, at: {path}") + " --dry-run";
    }

    private string GetPath(string name) => Path.Combine(_cluster.Daemons.Folder, name);

    private string Apply(string resource) => _cluster.PrepareApply($"resources: [{{ {resource} }}]\n");

    private string ApplyCheck(string script, string keys = "") =>
        Apply($"name: app, {Sleep}, prefer: n2{keys}, health: {{ command: [/bin/sh, -c, '{script}'], every: 200ms, fall: 1 }}");

    private void AssertSecrets(string expected) =>
        Assert.All(ManagedCluster.Nodes, node => Assert.Equal(expected, _cluster.Read(node, "db.secret")));
}
