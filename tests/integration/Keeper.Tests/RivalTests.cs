using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests address conflicts, in which another host on the network uses the same address as a virtual IP.</summary>
public class RivalTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [NetworkTheory]
    [InlineData(TwoHosts.Old)]
    [InlineData(TwoHosts.New)]
    public async Task An_address_that_another_machine_has_is_not_taken(string address)
    {
        using var network = new TwoHosts();
        network.GiveToNeighbour(address);
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        using var lease = keeper.GrantAgainAndAgain(TimeSpan.FromSeconds(1));

        await daemon.StartAddressAsync(1, address);
        var stopped = await daemon.StoppedAsync(1);

        Assert.True(stopped is { Failed: true, LeaseEnded: false });
        Assert.Contains($"by host {network.Hardware(2)}", stopped.Reason, StringComparison.Ordinal);
        Assert.False(network.Has(address));
        Assert.DoesNotContain("membership_", network.Run("nft", "list", "ruleset"), StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task An_address_is_given_back_when_the_machine_that_has_it_was_slow_to_answer()
    {
        using var network = new TwoHosts();
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAddressAsync(1, TwoHosts.Old);
        await daemon.RunsAsync(1);
        network.Claim(TwoHosts.Old);
        var stopped = await daemon.StoppedAsync(1);

        Assert.Contains($"by host {network.Hardware(2)}", stopped.Reason, StringComparison.Ordinal);
        Assert.False(network.Has(TwoHosts.Old));
    }

    [NetworkTheory]
    [InlineData(TwoHosts.Old)]
    [InlineData(TwoHosts.New)]
    public async Task An_earlier_owner_that_is_about_to_fall_silent_is_waited_for(string address)
    {
        using var network = new TwoHosts();
        network.GiveToNeighbour(address);
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAddressAsync(1, address);
        await Eventually.HoldsAsync("the keeper wait for the other host", Deadline, () => keeper.Log.Contains(network.Hardware(2), StringComparison.Ordinal));
        network.TakeFromNeighbour(address);
        await daemon.RunsAsync(1);

        Assert.True(network.Answers(address));
    }

    [NetworkTheory]
    [InlineData(TwoHosts.Old)]
    public async Task What_runs_here_is_announced_again_when_the_daemon_says_so(string address)
    {
        using var network = new TwoHosts();
        network.CountAnnouncements(address);
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAddressAsync(1, address);
        await network.HasAnnouncedAsync();
        var before = network.Announcements();

        await daemon.Link.SendAsync(new KeeperCommand.Announce(), CancellationToken.None);

        await Eventually.HoldsAsync("another announcement", TimeSpan.FromSeconds(3), () => network.Announcements() > before);
    }

    [NetworkTheory]
    [InlineData(TwoHosts.Old)]
    [InlineData(TwoHosts.New)]
    public async Task An_address_that_another_machine_claims_later_is_announced_again(string address)
    {
        using var network = new TwoHosts();
        network.CountAnnouncements(address);
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAddressAsync(1, address);
        await network.HasAnnouncedAsync();
        var before = network.Announcements();
        await daemon.LookAsync(1);

        network.GiveToNeighbour(address);
        network.Claim(address);

        await Eventually.HoldsAsync("one more announcement", TimeSpan.FromSeconds(3), () => network.Announcements() > before);
        await Eventually.HoldsAsync("the keeper log the conflicting host", Deadline, () => keeper.Log.Contains($"{network.Hardware(2)} also claims it", StringComparison.Ordinal), () => keeper.Log);
        var remark = Assert.Single((await daemon.SeeAsync<KeeperEvent.ScanResult>(static seen => seen.Remarks!.Count > 0)).Remarks!);   // reported without another scan
        Assert.Equal(("claimed", $"address conflict: {network.Hardware(2)} also claims {address.Split('/')[0]}"), (remark.Kind, remark.Text));
        Assert.Empty(daemon.Told.OfType<KeeperEvent.Stopped>());
    }

    [NetworkTheory]
    [InlineData(TwoHosts.Old)]
    [InlineData(TwoHosts.New)]
    public async Task Clients_are_told_when_the_other_machine_has_given_the_address_back(string address)
    {
        using var network = new TwoHosts();
        network.CountAnnouncements(address);
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartAddressAsync(1, address);
        await network.HasAnnouncedAsync();
        network.GiveToNeighbour(address);
        network.Claim(address);
        await Eventually.HoldsAsync("the keeper log the conflicting host", Deadline, () => keeper.Log.Contains("also claims it", StringComparison.Ordinal), () => keeper.Log);

        var before = network.Announcements();
        network.TakeFromNeighbour(address);

        // During the conflict the keeper announces once per second. Afterwards it sends six announcements, and then none for a minute.
        await Eventually.HoldsAsync("five more announcements", Deadline, () => network.Announcements() >= before + 5);
    }

    [NetworkFact]
    public async Task Another_interface_of_this_machine_is_no_other_machine()
    {
        using var network = new TwoHosts();
        network.AddCard("l1");
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        network.Know(TwoHosts.Old, "l1");
        await daemon.StartAddressAsync(1, TwoHosts.Old, "l1");
        await daemon.RunsAsync(1);

        // The reply to a client leaves through the first interface, whose ARP request for the client has the virtual IP as its sender.
        var asked = network.CountOwnQuestions(TwoHosts.Old);
        Assert.True(network.Answers(TwoHosts.Old));
        Assert.True(asked() > 0);
        await daemon.LookAsync(1);
        await daemon.StopAsync("web-ip", 1);

        Assert.False((await daemon.StoppedAsync(1)).Failed);
        Assert.DoesNotContain("also claims it", keeper.Log, StringComparison.Ordinal);
    }

    [NetworkTheory]
    [InlineData(10)]
    [InlineData(500)]
    public void Who_claims_one_of_many_addresses_is_heard_with_that_one(int count)
    {
        using var network = new TwoHosts();
        var listeners = network.Listen(Enumerable.Range(0, count).Select(static number => $"10.98.{number / 100}.{100 + (number % 100)}"));

        network.Claim(TwoHosts.Old);

        Assert.Equal(network.Hardware(2), listeners[0].TakeClaimant());
        Assert.All(listeners.Skip(1), static listener => Assert.Null(listener.TakeClaimant()));
        foreach (var listener in listeners) listener.Dispose();
    }

    [NetworkFact]
    public async Task A_router_says_that_it_is_one()
    {
        using var network = new TwoHosts();
        network.Run("sysctl", "-qw", "net.ipv6.conf.all.forwarding=1");
        await using var keeper = await KeeperRun.StartAsync(network.Keeper);
        await using var daemon = await keeper.GreetAsync();
        network.Ip(2, "neighbour", "replace", "fd98::100", "lladdr", "02:00:00:00:00:99", "dev", "l0", "nud", "stale");

        await daemon.StartAddressAsync(1, TwoHosts.New);

        await Eventually.HoldsAsync("the router flag in the neighbour cache", Deadline, () => network.Ip(2, "neighbour", "show", "fd98::100").Contains("router", StringComparison.Ordinal));
    }
}
