using System.Net;
using Membership.Daemon.HostNames;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Daemon.Tests.Access;
using Membership.Links;
using Membership.Settings;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.HostNames;

/// <summary>Tests which addresses the node with the host name "a" selects for itself and its peer "b". Opens no socket.</summary>
public sealed class HostNameMonitorTests : IDisposable
{
    private static readonly PeerLinkRoute Up = new(new NodeId(2), new LinkId(0), IPAddress.Parse("10.0.0.2"), IsUp: true);
    private static readonly PeerLinkRoute Down = Up with { IsUp = false };

    private readonly string _directory = Directory.CreateTempSubdirectory("names").FullName;
    private readonly CurrentConfiguration _configuration = new(LinkAddressTests.Parse("a:5405", "b:5405"));
    private readonly FakeHostNetwork _network = new("127.0.1.1 fd00::1 10.9.0.1 10.0.0.1");
    private readonly FakeTimeProvider _time = new();
    private readonly RecordingLog _log = new();
    private HostNameMonitor? _monitor;

    private string Faults => string.Join('\n', _configuration.ResolvedNames.Faults.Select(static fault => fault.Text));

    public void Dispose()
    {
        _log.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("fd00::1 10.0.0.1", "fd00::2 10.0.0.3 10.0.0.2", "10.0.0.1 -> 10.0.0.2 10.0.0.3")]
    [InlineData("fd00::1", "fd00::2 10.0.0.2", "fd00::1 -> fd00::2")]
    [InlineData("10.0.0.7 10.9.0.1", "10.9.0.2", "10.9.0.1 -> 10.9.0.2")]
    [InlineData("127.0.1.1", "10.0.0.2", "10.0.0.1 -> 10.0.0.2")]
    [InlineData("10.0.0.1", "0.0.0.0 224.0.0.1 127.0.0.1 10.0.0.1 10.0.0.2", "10.0.0.1 -> 10.0.0.2")]
    public async Task Usable_addresses_are_selected(string own, string peer, string expected)
    {
        SetRecords(own, peer);

        Assert.Equal((expected, ""), (await UpdateAsync(), Faults));
    }

    [Theory]
    [InlineData("10.0.0.7", "10.0.0.2", "a resolves to 10.0.0.7, which this host does not have; link A of n1 has no known address")]
    [InlineData("10.0.0.1", "127.0.1.1", "b resolves to 127.0.1.1, which other hosts cannot reach; link A of n2 has no known address")]
    [InlineData("10.0.0.1", "fd00::2", "b resolves to fd00::2, but the link uses the other IP version; link A of n2 has no known address")]
    public async Task Unusable_answer_is_reported_and_logged_once(string own, string peer, string expected)
    {
        SetRecords(own, peer);

        await UpdateAsync();
        await UpdateAsync();

        Assert.Equal(expected, Faults);
        Assert.Single(_log.GetLines(6151));
    }

    [Fact]
    public async Task Outage_keeps_the_last_answers_and_is_reported_until_it_ends()
    {
        SetRecords("10.0.0.1", "10.0.0.2");
        await UpdateAsync();

        _network.Records.Clear();

        Assert.Equal("10.0.0.1 -> 10.0.0.2", await UpdateAsync());
        Assert.Contains("b does not resolve (no such name)", Faults, StringComparison.Ordinal);
        SetRecords("10.0.0.1", "10.0.0.2");
        await UpdateAsync();
        Assert.Empty(Faults);
    }

    [Fact]
    public async Task Wrong_answers_replace_no_address_that_has_worked_even_during_a_partition()
    {
        await ConnectAsync();

        SetRecords("10.9.0.1", "10.0.0.66");

        Assert.Equal("10.0.0.1 -> 10.0.0.66 10.0.0.2", await UpdateAsync(Down));
        Assert.Equal(Up.Address, _configuration.ResolvedNames.FindAddress(LinkAddress.Parse("b:5405")));
        await UpdateAsync(Up);
        Assert.Contains("b resolves to 10.0.0.66, but n2 uses 10.0.0.2 on link A", Faults, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Node_follows_its_name_when_the_host_has_lost_the_old_address()
    {
        await ConnectAsync();

        _network.LocalAddresses = _network.Records["a"] = "10.0.0.11";

        Assert.Equal("10.0.0.11 -> 10.0.0.2", await UpdateAsync(Down));
    }

    [Fact]
    public async Task Names_are_resolved_again_soon_only_if_the_peer_is_unreachable()
    {
        await ConnectAsync();
        Assert.Equal(2, _network.Queries.Count);

        await UpdateAsync(Down);

        Assert.Equal(4, _network.Queries.Count);
    }

    [Fact]
    public async Task Silent_resolver_gets_one_query_per_name_and_the_valid_saved_addresses_are_used()
    {
        await File.WriteAllTextAsync(Path.Combine(_directory, KnownAddressesFile.Name), "a:5405 10.0.0.1\n\0?\nb:5405 10.0.0.2\nb:5405 1");
        _network.IsSilent = true;

        await UpdateAsync();

        Assert.Equal("10.0.0.1 -> 10.0.0.2", await UpdateAsync());
        Assert.Equal(["a", "b"], _network.Queries.Order());
    }

    [Fact]
    public async Task Reload_resolves_new_names_and_forgets_removed_ones()
    {
        await ConnectAsync();
        _network.Records["c"] = "10.0.0.3";

        _configuration.Value = LinkAddressTests.Parse("a:5405", "c:5405");

        Assert.Equal("10.0.0.1 -> 10.0.0.3", await UpdateAsync());
        Assert.Null(_configuration.ResolvedNames.FindAddress(LinkAddress.Parse("b:5405")));
    }

    private void SetRecords(string own, string peer) => (_network.Records["a"], _network.Records["b"]) = (own, peer);

    private async Task ConnectAsync()
    {
        SetRecords("10.0.0.1", "10.0.0.2");
        await UpdateAsync();
        await UpdateAsync(Up);
    }

    private async Task<string> UpdateAsync(params PeerLinkRoute[] routes)
    {
        _monitor ??= new HostNameMonitor(_configuration.Value.Nodes[0], _configuration, _directory, _network, _log, _time);
        _time.Advance(HostLookupCache.RetryInterval);
        var candidates = await _monitor.UpdateAsync(_configuration.Value, routes);
        return string.Join(" -> ", candidates.Select(static each => string.Join(' ', each.Addresses.Select(static at => at.Address))));
    }
}
