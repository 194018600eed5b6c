using System.Runtime.InteropServices;
using Membership.Configuration;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Daemon.Nodes;

/// <summary>
/// Keeps a node that belongs to a bridge out of the cluster until its bridge starts. Otherwise it would be a member with a vote, for
/// which corosync's clients on the other nodes wait in vain.
/// </summary>
internal static class BridgeWait
{
    /// <summary>The mark and the configuration are read again at this interval, so that each way out works without a restart.</summary>
    private static readonly TimeSpan RecheckInterval = TimeSpan.FromSeconds(1);

    /// <summary>Returns when the node may start, with its bridge if it has waited for one, or when the daemon is to exit.</summary>
    /// <param name="readFile">Reads the file from which the daemon would start now.</param>
    /// <exception cref="DaemonStartException">The mark cannot be read, or the socket cannot be created.</exception>
    public static async Task<(TiedBridge? Bridge, bool IsStopped)> RunAsync(CommandLine commandLine, Func<ConfigurationResult> readFile)
    {
        var mark = new BridgeMark(commandLine.StateDirectory);
        if (ReadConfigurationIfWaiting(readFile, mark) is not { } configuration) return (null, false);
        using var stop = new CancellationTokenSource();
        using var term = Signals.Register(PosixSignal.SIGTERM, stop.Cancel);
        using var interrupt = Signals.Register(PosixSignal.SIGINT, stop.Cancel);
        using var hangup = Signals.Register(PosixSignal.SIGHUP, static () => { });
        using var socket = BridgeSocket.Open(commandLine.ResolveSocketPath(configuration.Api.Socket));
        if (socket is null) return (null, false);
        using var loggers = LogSetup.CreateLoggerFactory(commandLine.LogFormat ?? LogSetup.DefaultFormat, commandLine.LogLevel);
        var logger = loggers.CreateLogger("membershipd");
        var manager = SystemdNotifier.FromEnvironment(
            (state, why) => Log.SystemdNotifyFailed(logger, state, why, Environment.GetEnvironmentVariable("NOTIFY_SOCKET") ?? ""));
        BridgeTieLog.Waiting(logger, mark.FilePath);

        // systemd starts the bridge only once the daemon is ready.
        manager.NotifyReady("not a member: waiting for membership-corosync (systemctl start corosync)");
        var accepting = socket.AcceptAsync(stop.Token);
        while (await Task.WhenAny(accepting, Task.Delay(RecheckInterval, TimeProvider.System)) != accepting)
        {
            manager.NotifyAlive();
            if (ReadConfigurationIfWaiting(readFile, mark) is not null) continue;
            await stop.CancelAsync();
            await ((Task)accepting).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return (accepting.IsCompletedSuccessfully ? await accepting : null, false);
        }

        return stop.IsCancellationRequested ? (null, true) : (await accepting, false);
    }

    /// <summary>A daemon with resources of its own does not wait. An invalid file is left to the ordinary start.</summary>
    private static ClusterConfiguration? ReadConfigurationIfWaiting(Func<ConfigurationResult> readFile, BridgeMark mark)
    {
        try
        {
            if (!mark.Exists) return null;
            if (readFile().Configuration is not { } file) return null;
            if (file.Resources.Count == 0 && mark.IsProgramInstalled) return file;
            mark.Delete();
            return null;
        }
        catch (FileNotFoundException)
        {
            return null;   // The operator has just deleted the mark.
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new DaemonStartException(ExitCode.InputOutput, $"{mark.FilePath}: {error.Message}");
        }
    }
}
