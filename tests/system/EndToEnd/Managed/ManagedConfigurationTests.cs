using Grpc.Core;
using Membership.Grpc.Tls;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>The commands that change a managed cluster, and their permissions.</summary>
[Trait("Depth", "system")]
public sealed class ManagedConfigurationTests : IAsyncLifetime, IAsyncDisposable
{
    private readonly ManagedCluster _cluster = new("api: { tcp: \"{api}\", roles: { admin: [\"cert:ops\"] } }\n");

    public Task InitializeAsync() => _cluster.Daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task IAsyncLifetime.DisposeAsync() => await DisposeAsync();

    [Fact]
    public async Task Apply_needs_confirmation_is_idempotent_and_can_be_rolled_back()
    {
        var apply = _cluster.PrepareApply("# one\n");
        await _cluster.RunAsync(1, $"{apply} --dry-run", 0, "+ # one", "nothing was changed");
        await _cluster.RunAsync(1, apply.Replace(" --yes", "", StringComparison.Ordinal), 64, "--yes is required");
        _cluster.AssertFiles("");

        await _cluster.RunAsync(1, $"{apply} --json", 0, "\"version\":1", "\"activated\":true");
        _cluster.AssertFiles("# one\n");
        await _cluster.RunAsync(2, apply, 0, "nothing to apply");
        await _cluster.RunAsync(3, "config rollback --yes", 0, "- # one", "version 2 is active");
        _cluster.AssertFiles("");
        await _cluster.RunAsync(2, "config rollback 1 --yes", 0, "version 3 is active");
        _cluster.AssertFiles("# one\n");
        await _cluster.RunAsync(2, "config rollback 9 --yes", 4, "version 9");
        await _cluster.RunAsync(1, "config versions", 0, "version 3 by", "@n1", "@n2", "@n3");
    }

    [Fact]
    public async Task Absent_node_catches_up_and_a_minority_changes_nothing()
    {
        _cluster.Daemons.Kill(3);
        await _cluster.Daemons.WaitForQuorateViewAsync();
        await _cluster.RunAsync(1, "resource add a consumer --yes", 0, "absent: n3", "n3: absent");
        await _cluster.RunAsync(2, "resource add b consumer --yes");
        await _cluster.RunAsync(1, $"node add n4 127.0.2.14 --votes 0 --yes --config {_cluster.GetPath(1)}", 65, "could not rejoin");
        Assert.Equal(_cluster.Original, _cluster.Read(3));

        _cluster.Daemons.Start(3);
        Assert.Equal(2, await _cluster.WaitUntilInstalledAsync());

        _cluster.Daemons.Kill(1);
        _cluster.Daemons.Kill(2);
        await Eventually.HoldsAsync("n3 is alone", ManagedCluster.WaitTimeout, async () =>
            await _cluster.Daemons.GetStatusAsync(3) is { View: { Members.Count: 1, Transitional: false } });
        await _cluster.RunAsync(3, "resource remove a --yes", 65, "no quorum");
        _cluster.AssertFiles("resources:\n  - { name: a, type: consumer }\n  - { name: b, type: consumer }\n");
    }

    [Fact]
    public async Task One_of_two_simultaneous_changes_wins_and_the_other_is_a_conflict()
    {
        var runs = await Task.WhenAll(
            Enumerable.Range(1, 2).Select(node => _cluster.ExecuteAsync(node, _cluster.PrepareApply($"# by n{node}\n") + " --base 0")));

        Assert.True(runs.Select(static run => run.Code).Order().SequenceEqual([0, 75]), string.Join('\n', runs));
        _cluster.AssertFiles(runs[0].Code == 0 ? "# by n1\n" : "# by n2\n");
    }

    [Fact]
    public async Task Edit_that_another_change_overtakes_is_refused_and_kept()
    {
        _cluster.Editor = $"{ExecutablesUnderTest.CliPath} {_cluster.PrepareApply("# faster\n")} && echo '# slower' >>";
        var refusal = await _cluster.RunAsync(1, "config edit --yes", 75);

        var draft = Assert.Single(Directory.GetFiles(_cluster.Daemons.Folder, "membership-v*"));
        Assert.Contains(draft, refusal, StringComparison.Ordinal);
        Assert.Equal(_cluster.Original + "# slower\n", await File.ReadAllTextAsync(draft));

        _cluster.Editor = "echo '# again' >>";
        await _cluster.RunAsync(1, "config edit --yes");
        _cluster.AssertFiles("# faster\n# again\n");
    }

    [Fact]
    public async Task File_that_is_invalid_or_that_one_node_refuses_changes_no_node()
    {
        await _cluster.RunAsync(1, "resource add web systemd unti=nginx --yes", 78, "unti");
        await _cluster.RunAsync(1, "resource add a process command=[/bin/true] environment.PGPASSWORD=(hidden) --yes", 78, "(hidden)");
        await _cluster.RunAsync(1, _cluster.PrepareApply("link_policy: active\n"), 65, "to change link_policy, run");

        // A secret in a subdirectory is not distributed.
        var apply = _cluster.PrepareApply(
            "resources: [{ name: gw, type: ip, address: 192.0.2.1/24, interface: none0,\n"
            + "  vrrp: { id: 7, version: 2, secret_file: tls/vrrp.secret } }]\n");
        _cluster.Write(1, "tls/vrrp.secret", "word\n");
        _cluster.Write(2, "tls/vrrp.secret", "word\n");
        await _cluster.RunAsync(1, apply, 65, "n3", "vrrp.secret does not exist");

        File.Delete(_cluster.GetPath(2, "managed"));
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"), 65, "n2", "mbr cluster manage");
        await _cluster.WaitForAsync(1, "problem list", "n2 is not managed");
        _cluster.AssertFiles("");
    }

    [Fact]
    public async Task File_edited_by_hand_is_replaced_only_on_request_and_then_saved()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        _cluster.Write(3, "membership.yaml", _cluster.Original + "# by hand\n");

        await _cluster.RunAsync(1, _cluster.PrepareApply("# two\n"), 65, "n3", "edited by hand");
        await _cluster.RunAsync(3, "resource add a consumer --yes", 65, "mbr config rollback 1 --overwrite");
        await _cluster.RunAsync(3, "config rollback 1 --overwrite --yes");
        _cluster.AssertFiles("# one\n");
        // The first installation saves the original file too.
        var saved = Directory.GetFiles(_cluster.GetPath(3, ""), "*.edited-*").Select(File.ReadAllText).Order(StringComparer.Ordinal);
        Assert.Equal([_cluster.Original, _cluster.Original + "# by hand\n"], saved);

        _cluster.Write(2, "membership.yaml", _cluster.Original + "# wanted\n");
        _cluster.Write(3, "membership.yaml", "damaged: [");
        await _cluster.RunAsync(2, "config apply --overwrite --yes", 0, "- # one", "+ # wanted");
        _cluster.AssertFiles("# wanted\n");
    }

    [Fact]
    public async Task Nodes_are_added_and_removed_including_the_one_that_runs_the_command()
    {
        await _cluster.RunAsync(1, $"node add n4 127.0.2.14 --yes --config {_cluster.GetPath(1)}", 0, "n4: absent", "invite --node n4");
        Assert.Contains("name: n4", _cluster.Read(3), StringComparison.Ordinal);
        await _cluster.RunAsync(1, $"node remove n4 --yes --config {_cluster.GetPath(1)}");
        await _cluster.RunAsync(3, $"node remove n3 --yes --wait 20s --config {_cluster.GetPath(3)}", 0, "mbr key rotate");

        Assert.All(ManagedCluster.Nodes, node => Assert.DoesNotContain("name: n3", _cluster.Read(node), StringComparison.Ordinal));
        await _cluster.RunAsync(1, "quorum status");
    }

    [Fact]
    public async Task Secrets_reach_every_node_and_appear_in_no_output_log_or_history()
    {
        const string Secret = "s3cr3t";
        _cluster.Write(1, "vrrp.secret", $"{Secret}a\n");
        List<string> outputs =
        [
            await _cluster.RunAsync(1, _cluster.PrepareApply(
                "resources:\n  - { name: gw, type: ip, address: 192.0.2.1/24, interface: none0,\n"
                + "      vrrp: { id: 7, version: 2, secret_file: vrrp.secret } }\n"), 1, "secret changed: vrrp.secret"),
            await _cluster.RunAsync(2, $"resource add a process command=[/usr/bin/sleep,infinity] environment.PGPASSWORD={Secret}b --yes"),
            await _cluster.RunAsync(2, $"resource add b process command=[--password={Secret}] --yes", 78),
        ];
        _cluster.Write(2, "vrrp.secret", $"{Secret}c\n");
        _cluster.Editor = $"sed -i s/{Secret}b/{Secret}d/";
        outputs.Add(await _cluster.RunAsync(2, "config edit --yes", 0, "secret changed", "PGPASSWORD: (hidden)", "a restarts on"));
        outputs.Add(await _cluster.RunAsync(3, "config rollback 1 --yes --json"));
        foreach (var command in (string[])["history", "history --json", "config versions", "config diff", "status --json"])
            outputs.Add((await _cluster.ExecuteAsync(2, command)).Text);

        Assert.All(ManagedCluster.Nodes, node => Assert.Equal($"{Secret}c\n", _cluster.Read(node, "vrrp.secret")));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(_cluster.GetPath(3, "vrrp.secret")));
        Assert.All(
            outputs.Append(_cluster.Daemons.Log).SelectMany(static text => text.Split('\n')),
            static line => Assert.False(line.Contains(Secret, StringComparison.Ordinal), line));
    }

    [Fact]
    public async Task Admin_over_TLS_can_neither_change_nor_read_the_configuration()
    {
        var tls = _cluster.Daemons.IssueClientCertificate("ops");
        var address = _cluster.Daemons.GetRemoteApiUri(1);
        var remote = $"--socket {address} --tls-ca {tls.Authorities} --tls-cert {tls.Certificate} --tls-key {tls.Key}";
        await _cluster.RunAsync(1, $"auth whoami {remote}", 0, "admin");
        await _cluster.RunAsync(1, $"{_cluster.PrepareApply("# one\n")} {remote}", 5, "only root");

        // mbr stops at its first call, so the other two are made directly.
        using var channel = TlsChannel.Open(address, tls);
        var service = new V1.ConfigurationService.ConfigurationServiceClient(channel);
        RpcException[] errors =
        [
            await Assert.ThrowsAsync<RpcException>(async () => await service.ApplyConfigurationAsync(new())),
            await Assert.ThrowsAsync<RpcException>(async () => await service.GetConfigurationBundleAsync(new())),
        ];
        Assert.All(errors, static error => Assert.Equal(StatusCode.PermissionDenied, error.StatusCode));
        _cluster.AssertFiles("");
    }

    [Theory]
    [InlineData(0, "*.bundle")]
    [InlineData(1, "*.bundle")]
    [InlineData(1, "*.version")]
    [InlineData(3, "*.bundle")]
    [InlineData(3, "*.version")]
    public async Task Kill_of_mbr_or_a_daemon_during_an_apply_leaves_all_nodes_with_one_file(int victim, string step)
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# version 1\n"));
        // A node writes the bundle when it is staged, and the version when it is committed. Victim 0 is mbr.
        using var watcher = new FileSystemWatcher(_cluster.GetBundleDirectory(2), step) { EnableRaisingEvents = true };
        var reached = new TaskCompletionSource();
        watcher.Renamed += (_, _) => reached.TrySetResult();
        using var mbr = _cluster.StartMbr(1, _cluster.PrepareApply("# version 2\n"));
        await reached.Task.WaitAsync(ManagedCluster.WaitTimeout);
        if (victim == 0) mbr.Kill();
        else _cluster.Daemons.Kill(victim);
        await mbr.WaitForExitAsync();
        await _cluster.Daemons.WaitForQuorateViewAsync();
        if (victim == 0)
            await Eventually.HoldsAsync("the daemon commits without mbr", ManagedCluster.WaitTimeout, () =>
                File.Exists(Path.Combine(_cluster.GetBundleDirectory(2), "2.version")));
        else
            _cluster.Daemons.Start(victim);

        var version = await _cluster.WaitUntilInstalledAsync();
        _cluster.AssertFiles($"# version {version}\n");
        if (step == "*.version" || mbr.ExitCode is 0 or 6) Assert.Equal(2, version);
        if (mbr.ExitCode is 65 or 75) Assert.Equal(1, version);
        await _cluster.RunAsync(3, _cluster.PrepareApply("# later\n"));
        _cluster.AssertFiles("# later\n");
    }
}
