using Membership.Dlm;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>The steps of a daemon that gives its lock clients a restart lease and then leaves.</summary>
public static class SimulatedLockRestart
{
    private const long PollInterval = 5_000_000;
    private const long AcknowledgementTimeout = 1_000_000_000;
    private const long DrainTime = 100_000_000;

    /// <summary>The restart lease: shorter than the real one, but several ordinary leases long.</summary>
    public static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(4);

    /// <summary>Begins the shutdown of the host's daemon. The caller starts the next daemon.</summary>
    public static void Begin(SimulatedCluster world, SimulatedHost host)
    {
        var (generation, until, deadline) = (host.DaemonGeneration, host.LocalTime + GracePeriod, world.Now + AcknowledgementTimeout);
        var clients = host.LockClients.OfType<ReclaimingLockClient>().ToList();
        host.DeliverToNode(generation, node =>
        {
            var sessions = clients.Select(static client => client.SessionNumber).OfType<uint>();
            var isAnnounced = node.AnnounceLockRestart(host.LocalTime, sessions, GracePeriod, host);
            world.WriteTraceLine(host, isAnnounced ? "announces a restart lease for locks" : "cannot give a restart lease for locks");
            RunLater(PollInterval, isAnnounced ? Poll : Leave);
        });

        void Poll(MembershipNode node)
        {
            var isPending = node.Locks.RestartState == LockRestartState.Pending;
            if (isPending && world.Now < deadline)
            {
                RunLater(PollInterval, Poll);
                return;
            }

            if (isPending) node.WithdrawLockRestart(host.LocalTime, host);
            foreach (var client in clients.Where(client => client.SessionNumber is { } session && node.Locks.MayGiveRestartLease(session)))
                client.GiveRestartLease(until);
            RunLater(DrainTime, Leave);
        }

        void Leave(MembershipNode node) => host.LeaveCluster();

        void RunLater(long delay, Action<MembershipNode> step) =>
            world.ScheduleAt(world.Now + delay, () => host.DeliverToNode(generation, step));
    }
}
