using Membership.Dlm;
using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests locks on the complete protocol stack.</summary>
public sealed class LockTests
{
    [Fact]
    public void Node_paused_until_its_lease_expires_cannot_extend_the_locks_of_its_clients()
    {
        var cluster = new TestCluster(3);
        cluster.StartAndFormRing();
        var host = cluster.Nodes[0];
        var session = host.Core.OpenLocks(cluster.Now, host);
        Assert.Equal(
            LockSubmitResult.Accepted,
            host.Core.AcquireLocks(
                cluster.Now, session, [new LockOperation.Acquire(session, 1, "orders", LockMode.Exclusive, Waits: true)], host));
        Assert.True(cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Core.Locks.Entries.Any(line => line.Held == LockMode.Exclusive)),
            TimeSpan.FromSeconds(5)));
        var until = Assert.NotNull(host.Core.ExtendLocks(cluster.Now, session, host));
        Assert.True(until > cluster.Now);

        Assert.Null(host.Core.ExtendLocks(until, session, host));
    }
}
