using Membership.Corosync.Cfg;
using Membership.KeeperContract;
using Membership.V1;

namespace Membership.Corosync.Tests;

public sealed class ReloadCheckTests : IDisposable
{
    private const string N1 = "name: n1;nodeid: 1;ring0_addr: 10.0.0.1", N2 = "name: n2;nodeid: 2;ring0_addr: 10.0.0.2";
    private const string N3 = "name: n3;nodeid: 3;ring0_addr: 10.0.0.3";

    private readonly string _file = Path.GetTempFileName();
    private readonly List<ConfiguredNode> _cluster = [CreateNode(1), CreateNode(2)];

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("Added:n3", N2, N3)]
    [InlineData("Added:a?b", N2, "name: a b")]
    [InlineData("Removed:n2")]
    [InlineData("Links:n2", "name: n2;nodeid: 2;ring0_addr: 10.0.0.9")]
    [InlineData("Links:n2", $"{N2};ring1_addr: fd00::2")]
    [InlineData("Votes:n2", $"{N2};quorum_votes: 2")]
    [InlineData("Name:db", "name: db;nodeid: 2;ring0_addr: 10.0.0.2")]
    [InlineData("", $"{N2};quorum_votes: 1;# ring1_addr: fd00::2")]
    [InlineData("", "nodeid: 70000;ring0_addr: 10.0.0.2")]
    public async Task Reload_fails_for_a_change_that_the_cluster_lacks(string expected, params string[] otherNodes)
    {
        var check = Start(N1, N2);
        Write(2, [N1, .. otherNodes]);

        Assert.Equal(expected.Length == 0, await check.TryAcceptAsync());

        var line = BridgeTieProtocol.FormatUnapplied(check.Unapplied);
        Assert.Equal($"unapplied {expected}".TrimEnd(), line);
        Assert.Equal(check.Unapplied, BridgeTieProtocol.ParseUnapplied(line));
    }

    [Fact]
    public async Task Stale_file_passes_also_after_a_change_that_the_cluster_has()
    {
        var check = Start(N1, N3);
        Assert.True(await check.TryAcceptAsync());

        (_cluster[0].Votes, _cluster[0].Addresses[0]) = (2, "127.0.0.1");
        Write(2, "name: n1;nodeid: 1;ring0_addr: localhost;quorum_votes: 2", N3);

        Assert.True(await check.TryAcceptAsync());
    }

    [Fact]
    public async Task Failure_lasts_until_the_cluster_has_the_change_and_does_not_return()
    {
        var check = Start(N1, N2);
        Write(2, N1, N2, N3);
        Assert.Equal((false, false, 1UL), (await check.TryAcceptAsync(), await check.TryAcceptAsync(), check.Accepted?.Version));

        _cluster.Add(CreateNode(3));
        check.OnClusterChanged();
        Assert.Equal((0, 2UL), (check.Unapplied.Count, check.Accepted?.Version));

        _cluster.RemoveAt(2);
        Assert.True(await check.TryAcceptAsync());
    }

    [Fact]
    public async Task Missing_file_asks_for_nothing()
    {
        var check = Start(N1, N2);
        File.Delete(_file);

        Assert.True(await check.TryAcceptAsync());
    }

    private static ConfiguredNode CreateNode(uint id) => new() { Node = id, Name = $"n{id}", Votes = 1, Addresses = { $"10.0.0.{id}" } };

    private ReloadCheck Start(params string[] nodes)
    {
        Write(1, nodes);
        return new ReloadCheck(_file, () => _cluster, TimeProvider.System);
    }

    private void Write(int version, params string[] nodes) => File.WriteAllLines(
        _file,
        $"totem {{;config_version: {version};}};nodelist {{;{string.Concat(nodes.Select(node => $"node {{;{node};}};"))}}}".Split(';'));
}
