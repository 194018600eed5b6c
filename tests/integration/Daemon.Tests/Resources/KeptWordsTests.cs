using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how operators' confirmations that a node is down survive a daemon restart.</summary>
public sealed class KeptWordsTests : IDisposable
{
    private static readonly Absence First = new(new NodeId(1), 7);
    private static readonly Absence Third = new(new NodeId(3), ulong.MaxValue);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-words-");

    private string Page => Path.Combine(_directory.FullName, ConfirmedDownStore.FileName);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void The_next_daemon_of_the_same_run_of_a_machine_knows_them()
    {
        using (var words = new ConfirmedDownStore(Page, ConfirmedDownStore.GetBootIdentity())) words.Save([First, Third]);

        using (var next = new ConfirmedDownStore(Page, ConfirmedDownStore.GetBootIdentity())) Assert.Equal([First, Third], next.Recovered);
        using var later = new ConfirmedDownStore(Page, ConfirmedDownStore.GetBootIdentity());
        Assert.Empty(later.Recovered);   // the second daemon did not save the confirmations again
    }

    [Fact]
    public void A_machine_that_was_started_anew_does_not()
    {
        using (var words = new ConfirmedDownStore(Page, new byte[24])) words.Save([First]);

        using var next = new ConfirmedDownStore(Page, ConfirmedDownStore.GetBootIdentity());

        Assert.Empty(next.Recovered);
    }

    [Fact]
    public void Who_is_here_again_is_forgotten_at_once()
    {
        using (var words = new ConfirmedDownStore(Page, ConfirmedDownStore.GetBootIdentity()))
        {
            words.Save([First, Third]);
            words.Remove([new NodeId(2), new NodeId(3)]);
        }

        using var next = new ConfirmedDownStore(Page, ConfirmedDownStore.GetBootIdentity());

        Assert.Equal([First], next.Recovered);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void They_count_only_while_the_lease_of_the_daemon_before_still_covers_what_its_keeper_has(bool isCovered)
    {
        using (var words = new ConfirmedDownStore(Page, ConfirmedDownStore.GetBootIdentity())) words.Save([First]);
        var lease = LeasePage.Create(Path.Combine(_directory.FullName, "lease"));
        lease.Write(isCovered ? long.MaxValue : 1);
        using var feed = new ResourceFeed(lease, confirmedDown: new ConfirmedDownStore(Page, ConfirmedDownStore.GetBootIdentity()));

        Assert.Equal(isCovered ? [First] : [], feed.TakeRecoveredConfirmations());
        Assert.Empty(feed.TakeRecoveredConfirmations());
    }
}
