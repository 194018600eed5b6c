using Membership.Corosync.Cluster;
using Membership.Corosync.Cmap;
using Membership.Corosync.Ipc;
using Membership.V1;

namespace Membership.Corosync.Tests;

public class CmapTests
{
    private readonly CmapStore _store = new();

    [Fact]
    public void Reload_reports_only_the_keys_that_changed()
    {
        var keys = new ClusterKeys(_store);
        var settings = new GetSettingsResponse { Cluster = "c", Quorum = new ConfiguredQuorum { TwoNode = true, WaitForAll = true } };
        keys.Update(settings, ReportedView.None, fileVersion: 0);
        List<(string, bool)> changes = [];
        _store.Changed += (key, _, value) => changes.Add((key, value is not null));

        settings.Quorum = new ConfiguredQuorum();
        keys.Update(settings, ReportedView.None, fileVersion: 0);

        Assert.Equal(
            [("quorum.two_node", false), ("runtime.votequorum.wait_for_all_status", false), ("runtime.votequorum.two_node", true)],
            changes);
    }

    [Fact]
    public void Version_of_the_file_and_a_single_vote_have_keys_of_corosyncs_types()
    {
        var settings = new GetSettingsResponse { Quorum = new ConfiguredQuorum(), Nodes = { new ConfiguredNode { Node = 1, Votes = 1 } } };

        new ClusterKeys(_store).Update(settings, ReportedView.None, fileVersion: 7);

        Assert.True(CmapValue.Of(7UL).IsSameAs(_store.Find("totem.config_version")));
        Assert.True(CmapValue.Of(1U).IsSameAs(_store.Find("nodelist.node.0.quorum_votes")));
    }

    [Fact]
    public void Client_cannot_pretend_to_change_the_cluster() =>
        Assert.Equal(CsError.Access, _store.Write("quorum.expected_votes", CmapValue.Of(1)));

    [Fact]
    public void Users_are_admitted_by_a_file_or_a_key_until_that_is_removed()
    {
        var directory = Directory.CreateTempSubdirectory();
        File.WriteAllText(Path.Combine(directory.CreateSubdirectory("uidgid.d").FullName, "app"), "uidgid {\n  uid: 700\n  # gid: 9\n}\n");
        var access = new AccessKeys(_store, directory.FullName);
        access.LoadFiles();
        directory.Delete(recursive: true);
        _store.Write("uidgid.gid.800", CmapValue.Of(true));
        Assert.Equal((true, true, false), (access.IsAdmitted(700, 9), access.IsAdmitted(9, 800), access.IsAdmitted(800, 9)));

        access.LoadFiles();
        _store.Write("uidgid.gid.800", CmapValue.Of(false));

        Assert.False(access.IsAdmitted(700, 800));
    }
}
