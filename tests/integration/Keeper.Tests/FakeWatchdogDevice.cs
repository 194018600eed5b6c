using System.Globalization;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>A file that serves as a fake watchdog for <c>membership-watched-keeper</c> and records each operation on it.</summary>
internal sealed class FakeWatchdogDevice
{
    /// <summary>
    /// A script that simulates a mounted disk with a marker file, so no signal can stop the resource. Its stop has no effect while a
    /// <c>.busy</c> file exists.
    /// </summary>
    public const string DiskScript = """
        #!/bin/sh
        case "$2" in
            start) touch "$0.mounted" ;;
            stop) [ -e "$0.busy" ] || rm -f "$0.mounted" ;;
            status) [ -e "$0.mounted" ] || exit 3 ;;
        esac
        """;

    /// <summary>The time without a feed after which feeding counts as stopped. The keeper feeds the watchdog once per second.</summary>
    private static readonly TimeSpan UnfedThreshold = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    /// <param name="driver">The simulated driver: its name, its minimum timeout and its traits.</param>
    public FakeWatchdogDevice(KeeperHarness keeper, string driver = "timer 1")
    {
        Path = System.IO.Path.Combine(keeper.Directory, $"watchdog{Guid.NewGuid():N}");
        File.WriteAllText(Path, driver + "\n");
    }

    public string Path { get; }

    public string[] Lines => File.ReadAllLines(Path);

    public bool IsDisarmed => Lines[^1] == "disarmed";

    private int FeedCount => Lines.Count(static line => line.StartsWith("fed ", StringComparison.Ordinal));

    /// <summary>Waits until the watchdog has been fed two more times.</summary>
    public async Task WaitUntilFedAsync()
    {
        var before = FeedCount;
        await Eventually.HoldsAsync("the watchdog be fed", WaitTimeout, () => FeedCount >= before + 2, () => string.Join("; ", Lines));
    }

    /// <summary>Waits until the watchdog is no longer fed but is still armed.</summary>
    public Task WaitUntilFeedingStopsAsync() =>
        Eventually.HoldsAsync("the feeding of the watchdog stop", WaitTimeout, () => SinceLastFeed > UnfedThreshold && !IsDisarmed, () =>
            string.Join("; ", Lines));

    public Task WaitUntilDisarmedAsync() =>
        Eventually.HoldsAsync("the watchdog be disarmed", WaitTimeout, () => IsDisarmed, () => string.Join("; ", Lines));

    private TimeSpan SinceLastFeed =>
        TimeSpan.FromMicroseconds(
            (LeasePage.MonotonicNowNs
                - long.Parse(
                    Lines.Last(static line => line.StartsWith("fed ", StringComparison.Ordinal)).Split(' ')[1],
                    CultureInfo.InvariantCulture)) / 1000);
}
