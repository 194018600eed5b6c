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
    /// <summary>The same as the daemon's ring thread. A sender spins inside libqb while the event loop waits for a processor.</summary>
    private const int LoopNiceValue = -5;

    private const string CorosyncDirectory = "/etc/corosync";

    /// <param name="isIndependent">The daemon runs the bridge as a resource, and so must not end with it.</param>
    /// <exception cref="BridgeException">The bridge cannot start, or has lost the daemon.</exception>
    public static void Run(string socketPath, bool isIndependent)
    {
        if (UnixPeer.OwnUserId != 0)
            throw new BridgeException(BridgeExitCode.NotRoot, "must run as root, because corosync's clients trust no other user");
        if (!NativeLibrary.TryLoad(Libqb.Library, out _))
            throw new BridgeException(BridgeExitCode.Unavailable, $"cannot load {Libqb.Library}. Install libqb (on Debian: libqb100).");
        var signalled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var term = Signals.Register(PosixSignal.SIGTERM, () => signalled.TrySetResult());
        using var interrupt = Signals.Register(PosixSignal.SIGINT, () => signalled.TrySetResult());
        using var instance = InstanceLock.Acquire();
        using var tie = isIndependent ? null : new DaemonTie(socketPath, TimeProvider.System);
        ServeUntil(signalled.Task, socketPath, tie);
        tie?.StopDaemon();
        BridgeLog.Write("stopped");
    }

    private static void ServeUntil(Task signalled, string socketPath, DaemonTie? tie)
    {
        using var daemon = new DaemonServices(socketPath);
        var loop = new EventLoop();
        using var server = new IpcServer(loop);
        if (Libc.GetNice() > LoopNiceValue) Libc.TrySetNice(LoopNiceValue);
        loop.Run(() => Task.WhenAny(signalled, ServeAsync(loop, server, daemon, tie)).Unwrap());
    }

    private static async Task ServeAsync(EventLoop loop, IpcServer server, DaemonServices daemon, DaemonTie? tie)
    {
        var stop = new DaemonStop(daemon, new ShutdownVote(TimeProvider.System));
        try
        {
            if (tie is not null) loop.Supervise(tie.SendHeartbeatsAsync());
            var settings = await daemon.WaitForSettingsAsync(() => tie?.TryTie());
            if (tie is { IsTied: false })
                BridgeLog.Write("membershipd cannot be tied to the bridge, so it stays a member when the bridge stops. Restart it.");
            var gate = new ViewGate(tie is null ? null : new FirstQuorumWait(settings));
            var sbd = new SbdWait(SbdWait.ReadInstalledSettings, TimeProvider.System);
            var cluster = new ClusterMonitor(daemon, settings, gate, sbd, loop, TimeProvider.System);
            var watching = Task.WhenAny(cluster.WatchQuorumAsync(), cluster.WatchSettingsAsync(), stop.AnswerQuestionsAsync()).Unwrap();
            if (await Task.WhenAny(watching, cluster.WaitForRevisionAsync(1)) != watching)
            {
                Listen(loop, server, cluster, stop, tie);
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

    private static void Listen(EventLoop loop, IpcServer server, ClusterMonitor cluster, DaemonStop stop, DaemonTie? tie)
    {
        var store = new CmapStore();
        var access = new AccessKeys(store, CorosyncDirectory);
        var check = new ReloadCheck($"{CorosyncDirectory}/corosync.conf", () => cluster.Settings.Nodes, TimeProvider.System);
        var keys = new ClusterKeys(store);
        access.LoadFiles();
        UpdateKeys();
        cluster.SettingsChanged += UpdateKeys;
        cluster.SettingsChanged += check.OnClusterChanged;
        check.Changed += UpdateKeys;
        check.Changed += () => tie?.ReportUnapplied(check.Unapplied);
        cluster.ViewChanged += _ => UpdateKeys();
        server.IsAdmitted = access.IsAdmitted;
        server.Listen("cmap", connection => new CmapHandler(connection, store, cluster));
        server.Listen("cfg", connection => new CfgHandler(connection, cluster, stop, access, check, store));
        server.Listen("quorum", connection => new QuorumHandler(connection, cluster));
        server.Listen("votequorum", connection => new VoteQuorumHandler(connection, cluster));
        new CpgService(loop, server, cluster).Listen();

        void UpdateKeys() => keys.Update(cluster.Settings, cluster.View, check.Accepted?.Version ?? 0);
    }
}
