using System.Runtime.InteropServices;
using Grpc.Core;
using Membership.Corosync.Cfg;
using Membership.Corosync.Cluster;
using Membership.Corosync.Cmap;
using Membership.Corosync.Cpg;
using Membership.Corosync.Hosting;
using Membership.Corosync.Ipc;
using Membership.Corosync.Votes;
using Membership.Grpc.Unix;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Corosync;

/// <summary>Runs the bridge until it receives a stop signal or loses the daemon.</summary>
internal static class BridgeProcess
{
    /// <exception cref="BridgeException">The bridge cannot start, or has lost the daemon.</exception>
    public static void Run(string socketPath)
    {
        if (UnixPeer.OwnUserId != 0)
            throw new BridgeException(BridgeExitCode.NotRoot, "must run as root, because corosync's clients trust no other user");
        if (!NativeLibrary.TryLoad(Libqb.Library, out _))
            throw new BridgeException(BridgeExitCode.Unavailable, $"cannot load {Libqb.Library}. Install libqb (on Debian: libqb100).");
        var signalled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var term = Signals.Register(PosixSignal.SIGTERM, () => signalled.TrySetResult());
        using var interrupt = Signals.Register(PosixSignal.SIGINT, () => signalled.TrySetResult());
        using var instance = InstanceLock.Acquire();
        using var daemon = new DaemonServices(socketPath);
        var loop = new EventLoop();
        using var server = new IpcServer(loop);
        loop.Run(() => Task.WhenAny(signalled.Task, ServeAsync(loop, server, daemon)).Unwrap());
        BridgeLog.Write("stopped");
    }

    private static async Task ServeAsync(EventLoop loop, IpcServer server, DaemonServices daemon)
    {
        var stop = new DaemonStop(daemon, new ShutdownVote(TimeProvider.System));
        try
        {
            var cluster = new ClusterMonitor(daemon, await daemon.WaitForSettingsAsync(), loop, TimeProvider.System);
            var watching = Task.WhenAny(cluster.WatchQuorumAsync(), cluster.WatchSettingsAsync(), stop.AnswerQuestionsAsync()).Unwrap();
            if (await Task.WhenAny(watching, cluster.WaitForRevisionAsync(1)) != watching)
            {
                Listen(loop, server, cluster, stop);
                var status = $"serving corosync's clients as node {cluster.Settings.Node} of the cluster {cluster.Settings.Cluster}";
                BridgeLog.Write(status);
                SystemdNotifier.FromEnvironment(static (_, cause) => BridgeLog.Write($"cannot notify systemd: {cause}")).NotifyReady(status);
            }

            await watching;
            throw new RpcException(new Status(StatusCode.Unavailable, "the daemon ended the stream"));
        }
        catch (RpcException lost)
        {
            if (stop.IsRequested) return;
            throw new BridgeException(
                BridgeExitCode.Unavailable,
                $"lost membershipd at {daemon.SocketPath} ({lost.Status.Detail.TrimEnd('.')}); all clients have been disconnected");
        }
    }

    private static void Listen(EventLoop loop, IpcServer server, ClusterMonitor cluster, DaemonStop stop)
    {
        var store = new CmapStore();
        var access = new AccessKeys(store, "/etc/corosync");
        var keys = new ClusterKeys(store);
        access.LoadFiles();
        UpdateKeys();
        cluster.SettingsChanged += UpdateKeys;
        cluster.ViewChanged += _ => UpdateKeys();
        server.IsAdmitted = access.IsAdmitted;
        server.Listen("cmap", connection => new CmapHandler(connection, store));
        server.Listen("cfg", connection => new CfgHandler(connection, cluster, stop, access));
        server.Listen("quorum", connection => new QuorumHandler(connection, cluster));
        server.Listen("votequorum", connection => new VoteQuorumHandler(connection, cluster));
        new CpgService(loop, server, cluster).Listen();

        void UpdateKeys() => keys.Update(cluster.Settings, cluster.View);
    }
}
