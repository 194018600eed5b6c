using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Watchdog;

/// <summary>
/// Uses systemd's file descriptor store (FDSTORE=1, sd_notify(3)) to keep the watchdog open while no keeper runs. Closing the device would
/// feed it or, with some drivers, stop it.
/// </summary>
/// <param name="manager">The service manager that started the keeper.</param>
/// <param name="queryCount">Queries how many descriptors systemd stores for this unit. Returns null if systemd does not respond.</param>
internal sealed class SystemdDescriptorStore(SystemdNotifier manager, Func<Task<string?>> queryCount, TimeProvider time)
{
    private const string DescriptorName = "watchdog";
    private const int FirstPassedDescriptor = 3;

    private static readonly TimeSpan ConfirmationTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>Returns the watchdog descriptor that systemd stored for the previous keeper, or null if there is none.</summary>
    public static int? GetInheritedDescriptor()
    {
        if (Environment.GetEnvironmentVariable("LISTEN_PID") != Environment.ProcessId.ToString(CultureInfo.InvariantCulture)) return null;
        var at = Array.IndexOf((Environment.GetEnvironmentVariable("LISTEN_FDNAMES") ?? "").Split(':'), DescriptorName);
        return at < 0 ? null : FirstPassedDescriptor + at;
    }

    /// <summary>
    /// Stores the descriptor in systemd and returns whether that worked, or null if systemd has not responded. systemd reports no errors,
    /// so the result is queried.
    /// </summary>
    public Task<bool?> StoreAsync(int descriptor) => SendAsync($"FDSTORE=1\nFDNAME={DescriptorName}\nFDPOLL=0", [descriptor], 1);

    /// <summary>Removes the descriptor from systemd's store. Returns true if the removal was confirmed.</summary>
    public async Task<bool> ReleaseAsync() => await SendAsync($"FDSTOREREMOVE=1\nFDNAME={DescriptorName}", [], 0) is true;

    private async Task<bool?> SendAsync(string message, int[] descriptors, int expectedCount)
    {
        try
        {
            using var socket = manager.Connect();
            if (socket is null || !UnitJobQuery.CanQuery) return false;
            DescriptorPassing.Send((int)socket.Handle, Encoding.UTF8.GetBytes(message), descriptors);
        }
        catch (Exception e) when (e is SocketException or IOException)
        {
            return null;   // systemd's notification queue may be full.
        }

        for (var since = time.GetTimestamp(); ; await Task.Delay(PollInterval, time))
        {
            // Only a query made after the timeout proves a refusal. An earlier one may have run before systemd processed the message.
            var isLate = time.GetElapsedTime(since) >= ConfirmationTimeout;
            var storedCount = await queryCount();
            if (storedCount == expectedCount.ToString(CultureInfo.InvariantCulture)) return true;
            if (isLate) return storedCount is null ? null : false;
        }
    }
}
