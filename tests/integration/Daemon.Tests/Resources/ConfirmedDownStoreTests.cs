using Membership.Daemon.Keeper;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how operators' confirmations that a node is down survive a daemon restart.</summary>
public sealed class ConfirmedDownStoreTests : IDisposable
{
    private static readonly Absence First = new(new NodeId(1), 7);
    private static readonly Absence Third = new(new NodeId(3), ulong.MaxValue);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-words-");

    private string StoreFile => Path.Combine(_directory.FullName, ConfirmedDownStore.FileName);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Confirmations_survive_a_daemon_restart_within_the_same_host_boot()
    {
        using (var store = new ConfirmedDownStore(StoreFile, ConfirmedDownStore.GetHostBootId())) store.Save([First, Third]);

        using (var next = new ConfirmedDownStore(StoreFile, ConfirmedDownStore.GetHostBootId()))
            Assert.Equal([First, Third], next.RecoveredConfirmations);
        using var later = new ConfirmedDownStore(StoreFile, ConfirmedDownStore.GetHostBootId());
        Assert.Empty(later.RecoveredConfirmations);   // the second daemon did not save the confirmations again
    }

    [Fact]
    public void Departure_is_recovered_as_a_departure_and_hidden_from_an_older_daemon()
    {
        Absence[] absences = [First, Third with { IsDeparture = true }];
        using (var store = new ConfirmedDownStore(StoreFile, new byte[24])) store.Save(absences);

        Assert.True(BitConverter.ToInt32(File.ReadAllBytes(StoreFile)) < 0);   // an older daemon reads this many entries
        using var next = new ConfirmedDownStore(StoreFile, new byte[24]);
        Assert.Equal(absences, next.RecoveredConfirmations);
    }

    [Fact]
    public void Page_of_an_older_daemon_is_read()
    {
        var page = new byte[4096];
        (page[0], page[64], page[72]) = (1, 1, 7);   // the count, the node and the absence id
        File.WriteAllBytes(StoreFile, page);

        using var store = new ConfirmedDownStore(StoreFile, new byte[24]);

        Assert.Equal([First], store.RecoveredConfirmations);
    }

    [Fact]
    public void Confirmations_are_discarded_after_a_host_reboot()
    {
        using (var store = new ConfirmedDownStore(StoreFile, new byte[24])) store.Save([First]);

        using var next = new ConfirmedDownStore(StoreFile, ConfirmedDownStore.GetHostBootId());

        Assert.Empty(next.RecoveredConfirmations);
    }

    [Fact]
    public void Confirmation_for_a_node_that_rejoined_is_removed_immediately()
    {
        using (var store = new ConfirmedDownStore(StoreFile, ConfirmedDownStore.GetHostBootId()))
        {
            store.Save([First, Third]);
            store.Remove([new NodeId(2), new NodeId(3)]);
        }

        using var next = new ConfirmedDownStore(StoreFile, ConfirmedDownStore.GetHostBootId());

        Assert.Equal([First], next.RecoveredConfirmations);
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void Next_daemon_learns_once_what_was_left_during_the_same_boot_and_whether_the_lease_is_valid(bool isSameBoot, bool hasLease)
    {
        using (var first = Open(new byte[24]))
        {
            first.ConfirmedDown!.Save([First]);
            first.Lease.PassOn(Inheritance.Quorum);
            first.Lease.WriteFinal(hasLease ? long.MaxValue : 1);
        }

        var boot = isSameBoot ? new byte[24] : ConfirmedDownStore.GetHostBootId();
        using (var second = Open(boot))
        {
            Assert.Equal(new Predecessor(isSameBoot ? Inheritance.Quorum : Inheritance.None, hasLease), second.Predecessor);
            Assert.Equal(isSameBoot ? [First] : [], second.TakeRecoveredConfirmations());
            Assert.Empty(second.TakeRecoveredConfirmations());
        }

        using var third = Open(boot);
        Assert.Equal(Inheritance.None, third.Predecessor.Stored);
    }

    private LocalKeeper Open(byte[] boot) =>
        new(new KeeperFiles(LeasePage.Create(Path.Combine(_directory.FullName, "lease")), null, new ConfirmedDownStore(StoreFile, boot)));
}
