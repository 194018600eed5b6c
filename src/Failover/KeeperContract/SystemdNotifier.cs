using System.Globalization;
using System.Net.Sockets;
using System.Text;

namespace Membership.KeeperContract;

/// <summary>
/// Sends status notifications from the daemon or the keeper to systemd (sd_notify(3)), as datagrams of <c>KEY=VALUE</c> lines.
/// </summary>
public sealed class SystemdNotifier
{
    /// <summary>The send timeout for the readiness notification, because systemd can be slow during a busy boot.</summary>
    private const int ReadySendTimeoutMs = 2000;

    private static readonly TimeSpan StopExtension = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan StopExtensionInterval = TimeSpan.FromSeconds(5);

    private readonly UnixDomainSocketEndPoint? _socket;
    private readonly Action<string, string> _onFailure;
    private volatile bool _isReadyPending;

    /// <param name="notifySocket">
    /// The value of NOTIFY_SOCKET: a path, <c>@name</c> for an abstract socket, or null if there is no service manager.
    /// </param>
    /// <param name="watchdogMicroseconds">The value of WATCHDOG_USEC, or null.</param>
    /// <param name="watchdogProcess">
    /// The value of WATCHDOG_PID, the process that systemd's watchdog applies to. Null means this process.
    /// </param>
    /// <param name="onFailure">Called with the notification and the error if sending fails. The process keeps running.</param>
    public SystemdNotifier(string? notifySocket, string? watchdogMicroseconds, string? watchdogProcess, Action<string, string> onFailure)
    {
        _onFailure = onFailure;
        if (!string.IsNullOrEmpty(notifySocket))
            _socket = new UnixDomainSocketEndPoint(notifySocket[0] == '@' ? "\0" + notifySocket[1..] : notifySocket);
        if (_socket is null
            || (watchdogProcess is not null && watchdogProcess != Environment.ProcessId.ToString(CultureInfo.InvariantCulture)))
            return;
        if (long.TryParse(watchdogMicroseconds, NumberStyles.None, CultureInfo.InvariantCulture, out var interval) && interval > 0)
            WatchdogFeedInterval = TimeSpan.FromMicroseconds(interval) / 2;
    }

    /// <summary>Creates an instance for the service manager that started this process, from the environment variables.</summary>
    /// <param name="onFailure">Called with the notification and the error if sending fails.</param>
    public static SystemdNotifier FromEnvironment(Action<string, string> onFailure) => new(
        Environment.GetEnvironmentVariable("NOTIFY_SOCKET"), Environment.GetEnvironmentVariable("WATCHDOG_USEC"),
        Environment.GetEnvironmentVariable("WATCHDOG_PID"), onFailure);

    /// <summary>Whether a service manager started this process. If it started the daemon, it also starts the keeper.</summary>
    public bool IsStartedBySystemd => _socket is not null;

    /// <summary>The interval at which systemd's watchdog must be fed, which is half its timeout. Null if there is no watchdog.</summary>
    public TimeSpan? WatchdogFeedInterval { get; }

    /// <summary>
    /// Reports that the daemon is ready. If sending fails, the next notification repeats READY=1, because systemd kills a daemon that never
    /// reports it.
    /// </summary>
    public void NotifyReady(string status)
    {
        _isReadyPending = true;
        Send($"STATUS={status}", ReadySendTimeoutMs);
    }

    /// <summary>Sets the status line that <c>systemctl status</c> shows.</summary>
    public void NotifyStatus(string status) => Send($"STATUS={status}");

    /// <summary>Sends a keep-alive to systemd's watchdog.</summary>
    public void NotifyAlive() => Send("WATCHDOG=1");

    /// <summary>Reports that the daemon is stopping.</summary>
    public void NotifyStopping() => Send("STOPPING=1\nSTATUS=leaving the cluster");

    /// <summary>Awaits a step of the shutdown that has its own time limit, and keeps <c>TimeoutStopSec=</c> from ending it.</summary>
    /// <param name="isProgressing">While this returns false, systemd's timeout runs.</param>
    public async Task ExtendStopTimeoutDuringAsync(Task step, Func<bool> isProgressing, TimeProvider time)
    {
        while (!step.IsCompleted)
        {
            if (isProgressing()) Send($"EXTEND_TIMEOUT_USEC={(long)StopExtension.TotalMicroseconds}");
            await Task.WhenAny(step, Task.Delay(StopExtensionInterval, time));
        }

        await step;
    }

    /// <summary>
    /// Connects to the notification socket, so that the caller can send a message with file descriptors. Returns null if there is no
    /// service manager.
    /// </summary>
    /// <exception cref="SocketException">The service manager cannot be reached.</exception>
    public Socket? Connect()
    {
        if (_socket is null) return null;
        var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        try
        {
            socket.SendTimeout = ReadySendTimeoutMs;
            socket.Connect(_socket);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private void Send(string state, int timeoutMs = 0)
    {
        if (_socket is null) return;
        if (_isReadyPending) state = $"READY=1\n{state}";
        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            if (timeoutMs > 0) socket.SendTimeout = timeoutMs;
            else socket.Blocking = false;   // A full queue must not block the daemon.
            socket.SendTo(Encoding.UTF8.GetBytes(state), _socket);
            _isReadyPending = false;
        }
        catch (SocketException failure)
        {
            _onFailure(state.Replace('\n', ' '), failure.Message);
        }
    }
}
