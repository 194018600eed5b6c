using System.Net;
using System.Net.Sockets;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>Changes that would fail only at the next start, the way back from them, and nodes that leave.</summary>
[Trait("Depth", "system")]
public sealed class RepairTests : IAsyncLifetime, IAsyncDisposable
{
    private readonly ManagedCluster _cluster = new();

    public Task InitializeAsync() => _cluster.Daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    async Task IAsyncLifetime.DisposeAsync() => await DisposeAsync();

    [Fact]
    public async Task Address_or_port_that_the_next_start_could_not_bind_is_refused()
    {
        using var taken = new TcpListener(IPAddress.Loopback, 0);
        taken.Start();

        await _cluster.RunAsync(1, _cluster.PrepareApply($"api: {{ page: \"{taken.LocalEndpoint}\" }}\n"), 65, "api.page could not use");
        await _cluster.RunAsync(
            1, PrepareReplacing("127.0.2.12", "203.0.113.12"), 65, "n2 refused", "does not have the address 203.0.113.12");
    }

    [Fact]
    public async Task Rollback_without_daemons_restores_the_addresses_and_then_becomes_a_version()
    {
        await _cluster.RunAsync(1, PrepareReplacing("127.0.2.", "127.0.3."), 0, "restart needed");
        foreach (var node in ManagedCluster.Nodes) _cluster.Daemons.Kill(node);

        await _cluster.RunAsync(1, $"config versions {Files(1)}", 0, "changed links of n1");
        foreach (var node in ManagedCluster.Nodes)
            await _cluster.RunAsync(node, $"config rollback --yes {Files(node)}", 0, "restored version 0", "mbr config rollback 0");
        foreach (var node in ManagedCluster.Nodes)
        {
            _cluster.Daemons.Start(node);
            await _cluster.WaitForAsync(node, "quorum status", $"{node} of 3 votes");
        }

        await _cluster.RunAsync(2, "config rollback 0 --yes", 0, "version 2 is active");

        _cluster.AssertFiles("");
    }

    [Fact]
    public async Task Rollback_without_quorum_does_not_restore_the_votes_with_which_this_node_was_quorate_alone()
    {
        await _cluster.RunAsync(1, PrepareReplacing("id: 1, votes: 1", "id: 1, votes: 3"));
        await _cluster.RunAsync(1, "config rollback --yes", 0, "quorum afterwards: needs 2 of 3 votes, and survives 1 node failure");
        _cluster.Daemons.Kill(2);
        _cluster.Daemons.Kill(3);
        await _cluster.WaitForAsync(1, "status", "NO QUORUM");

        await _cluster.RunAsync(1, "config rollback --yes", 0, "only its own file", "restored version 1");
        _cluster.Daemons.Kill(1);
        _cluster.Daemons.Start(1);

        await _cluster.WaitForAsync(1, "quorum status", "1 of 3 votes");
        await _cluster.RunAsync(1, "quorum status", 2);
    }

    [Fact]
    public async Task Removed_node_is_named_on_both_sides_and_can_clean_up()
    {
        await _cluster.RunAsync(1, "resource add a consumer prefer=n3 --yes");
        _cluster.Daemons.Kill(3);
        await _cluster.Daemons.WaitForQuorateViewAsync();
        // Without a wait the key is not rotated, so the nodes can still recognize each other.
        await _cluster.RunAsync(
            1, $"node remove n3 --yes --wait 0 --config {_cluster.GetPath(1)} --socket {_cluster.Daemons.GetSocketPath(1)}", 0,
            "key rotate");
        await _cluster.WaitUntilInstalledAsync();

        _cluster.Daemons.Start(3);

        Assert.DoesNotContain("cable", await _cluster.WaitForAsync(3, "problem list", "node-removed:n3"), StringComparison.Ordinal);
        await _cluster.WaitForAsync(1, "problem list", "node-unknown:3");
        await _cluster.RunAsync(3, $"cluster leave --yes {Files(3)}", 65, "no quorum");
        await _cluster.RunAsync(3, $"cluster leave --force --yes {Files(3)}", 0, "has left");
        Assert.False(File.Exists(_cluster.GetPath(3, "cluster.key")));
    }

    [Fact]
    public async Task Node_that_leaves_hands_its_resources_over_and_keeps_no_secret()
    {
        _cluster.Write(1, "db.secret", "planted-password\n");
        var script = _cluster.GetPath(1, "service");
        await File.WriteAllTextAsync(script, $"printenv PGPASSWORD >{_cluster.Daemons.Folder}/$MEMBERSHIP_NODE.seen; exec sleep 600\n");
        var added = await _cluster.RunAsync(
            1, $"resource add a process command=[/bin/sh,{script}] environment.PGPASSWORD=${{secret_file:db.secret}} prefer=[n3,n2] --yes");

        await _cluster.RunAsync(3, $"cluster leave --yes {Files(3)}", 0, "prefer: [n2]", "has left");

        var seen = Path.Combine(_cluster.Daemons.Folder, "n2.seen");
        await Eventually.HoldsAsync(
            "a has its password on n2", ManagedCluster.WaitTimeout, () =>
                File.Exists(seen) && File.ReadAllText(seen) == "planted-password\n");
        Assert.DoesNotContain("planted", added + await _cluster.RunAsync(1, "resource show a --json"), StringComparison.Ordinal);
        Assert.False(File.Exists(_cluster.GetPath(3, "db.secret")) || Directory.Exists(_cluster.GetBundleDirectory(3)));
        await _cluster.RunAsync(1, "quorum status", 0, "2 of 2 votes");
    }

    [Fact]
    public async Task Rollback_of_a_file_with_a_typo_undoes_only_the_typo()
    {
        await _cluster.RunAsync(1, _cluster.PrepareApply("# one\n"));
        _cluster.Daemons.Kill(2);
        _cluster.Write(2, "membership.yaml", _cluster.Read(2) + "bogus: [\n");

        var text = await _cluster.RunAsync(2, $"config rollback --yes {Files(2)}", 0, "restored version 1");

        Assert.DoesNotContain("mbr config rollback", text, StringComparison.Ordinal);
        _cluster.AssertFiles("# one\n");
    }

    [Fact]
    public async Task Removed_node_that_is_still_a_member_is_named_on_both_sides()
    {
        await _cluster.RunAsync(3, "cluster leave --yes", 1, "--state-dir");
        await _cluster.RunAsync(3, $"cluster leave --force --yes {Files(3)}", 1, "voting member");

        await _cluster.RunAsync(1, $"node remove n3 --yes --config {_cluster.GetPath(1)}", 0, "warning: n3 will no longer vote");

        await _cluster.WaitForAsync(1, "problem list", "node-removed:n3");
        await _cluster.WaitForAsync(3, "problem list", "node-removed:n3");
    }

    [Fact]
    public async Task Deleted_secret_is_reinstalled_and_a_misspelt_one_or_a_setting_that_breaks_the_service_is_reported()
    {
        const string Add = "resource add a process command=[/bin/sleep,600] --yes environment.PGPASSWORD=";
        _cluster.Write(1, "db.secret", "planted-password\n");
        await _cluster.RunAsync(1, Add + "${secret-file:db.secret} --dry-run", 0, "is taken literally");
        await _cluster.RunAsync(1, Add + "${secret_file:db.secret}");

        File.Delete(_cluster.GetPath(2, "db.secret"));
        await _cluster.RunAsync(1, "config apply --overwrite --yes");

        Assert.Equal("planted-password\n", _cluster.Read(2, "db.secret"));
        await _cluster.RunAsync(1, "resource set a command=[/bin/nonesuch] --force --yes", 1);
        await _cluster.RunAsync(1, "resource set a command=[/bin/sleep,700] --yes", 0, "a is running");
        await _cluster.RunAsync(1, "resource stop a");
        await _cluster.RunAsync(1, "resource set a command=[/bin/sleep,800] --yes");
    }

    [Fact]
    public async Task Fence_devices_are_added_as_levels_and_removed()
    {
        var agent = _cluster.GetPath(1, "agent");
        await File.WriteAllTextAsync(agent, "#!/bin/sh\n[ \"$2\" = metadata ] && exit 1\ncat >/dev/null; echo 'Status: ON'\n");
        File.SetUnixFileMode(agent, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        string Device(string strip, string more = "") => $"{{ agent: {agent}, cuts: power, ip: {strip}, plug: 1, {more}off_within: 40s }}";
        var add = $"fence add n2 {agent} cuts=power";

        await _cluster.RunAsync(1, $"{add} ip=a plug=1 --yes", 0, $"fence: {Device("a")}");
        await _cluster.RunAsync(1, $"{add} ip=a plug=1 --yes", 0, "nothing to apply");
        await _cluster.RunAsync(1, $"{add} ip=b plug=1 --yes", 0, $"[[{Device("a")}, {Device("b")}]]");
        var separated = _cluster.Read(1).Replace("[[", "[", StringComparison.Ordinal).Replace("]]", "]", StringComparison.Ordinal);
        await _cluster.RunAsync(1, _cluster.PrepareFile(separated), 65, "its other power supply");
        await _cluster.RunAsync(1, $"{add} ip=c plug=1 as_fallback=true --yes", 0,
            $"{Device("b")}], {Device("c", "as_fallback: true, ")}]");
        await _cluster.RunAsync(3, "fence remove n2 fence_ipmilan --yes", 64, "n2 has no fence_ipmilan device");
        await _cluster.RunAsync(3, "fence remove n2 --yes");

        _cluster.AssertFiles("");
    }

    private string Files(int node) => _cluster.GetFileOptions(node);

    private string PrepareReplacing(string old, string next) =>
        _cluster.PrepareFile(_cluster.Original.Replace(old, next, StringComparison.Ordinal));
}
