using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Membership.Keeper.Commands;
using Membership.KeeperContract;

namespace Membership.Keeper.Watchdog;

/// <summary>Has systemd keep the watchdog open while no keeper is there (FDSTORE=1, sd_notify(3)): each close feeds it or, with some drivers, stops it.</summary>
/// <param name="manager">Who started this program.</param>
/// <param name="count">Asks systemd how many descriptors it keeps for this unit; null: it does not say.</param>
internal sealed class DescriptorStore(ServiceManager manager, Func<Task<string?>> count)
{
    private const string Name = "watchdog";
    private const int FirstPassed = 3;

    private static readonly TimeSpan AnswerMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(50);

    /// <summary>What systemd has kept since the keeper before this one; null: nothing.</summary>
    public static int? Take()
    {
        if (Environment.GetEnvironmentVariable("LISTEN_PID") != Environment.ProcessId.ToString(CultureInfo.InvariantCulture)) return null;
        var at = Array.IndexOf((Environment.GetEnvironmentVariable("LISTEN_FDNAMES") ?? "").Split(':'), Name);
        return at < 0 ? null : FirstPassed + at;
    }

    /// <summary>Whether it is kept from now on; null if systemd has not answered. It reports no refusal, so it is asked.</summary>
    public Task<bool?> KeepAsync(int descriptor) => SendAsync($"FDSTORE=1\nFDNAME={Name}\nFDPOLL=0", [descriptor], 1);

    /// <summary>True: it is not kept any more.</summary>
    public async Task<bool> ReleaseAsync() => await SendAsync($"FDSTOREREMOVE=1\nFDNAME={Name}", [], 0) is true;

    private async Task<bool?> SendAsync(string words, int[] descriptors, int kept)
    {
        try
        {
            using var socket = manager.Connect();
            if (socket is null || !UnitJobs.CanAsk) return false;
            PassedDescriptors.Send((int)socket.Handle, Encoding.UTF8.GetBytes(words), descriptors);
        }
        catch (Exception e) when (e is SocketException or IOException)
        {
            return null;   // its queue may be full
        }

        for (var since = TimeProvider.System.GetTimestamp(); ; await Task.Delay(AskAgain))
        {
            // Only the answer to a late question is a refusal: an early one may describe the time before the message.
            var isLate = TimeProvider.System.GetElapsedTime(since) >= AnswerMax;
            var answer = await count();
            if (answer == kept.ToString(CultureInfo.InvariantCulture)) return true;
            if (isLate) return answer is null ? null : false;
        }
    }
}
