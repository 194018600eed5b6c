using Membership.Client.Replicas;
using Membership.Daemon.Locks;
using Membership.Daemon.Replicas;
using Membership.Links;

namespace Membership.Daemon.Tests.Replicas;

public sealed class WatchedReplicaTests
{
    private static readonly ReplicaId Id = new(-7);

    private readonly WatchedReplica _watched = new(
        "@state/a b", ReplicaNames.GetLabel(Id), OwnId: 1, new ClientProcesses(new NodeId(2), 3, 4, 5, new ProcessStart(600, 70), default));

    [Theory]
    [InlineData(1, 70, true)]
    [InlineData(1, 71, false)]
    [InlineData(2, 70, false)]
    public void Entry_matches_only_the_process_at_the_socket(int processId, long startTicks, bool matches)
    {
        var record = ReplicaRecord.None with { Reserves = [new(Id, 1, 1, new ReplicaProcess("web", processId, startTicks))] };

        Assert.Equal(matches, _watched.FindIn(record) is not null);
    }

    [Fact]
    public void Line_is_read_back_unless_it_is_cut_off()
    {
        var line = _watched.ToLine();

        Assert.Equal(_watched, WatchedReplica.Parse(line));
        Assert.All(Enumerable.Range(0, line.Length), length => Assert.Null(WatchedReplica.Parse(line[..length])));
    }
}
