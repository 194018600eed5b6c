using System.Globalization;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>A watchdog of <c>membership-watched-keeper</c>, and what was done to it.</summary>
internal sealed class WatchdogFile
{
    /// <summary>A script for a disk that is in use as long as there is a file beside it: nothing can kill it.</summary>
    public const string Disk = """
        #!/bin/sh
        case "$2" in
            start) touch "$0.mounted" ;;
            stop) [ -e "$0.busy" ] || rm -f "$0.mounted" ;;
            status) [ -e "$0.mounted" ] || exit 3 ;;
        esac
        """;

    /// <summary>A keeper that feeds does so once a second.</summary>
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    /// <param name="driver">Name, shortest time and traits.</param>
    public WatchdogFile(KeeperRun keeper, string driver = "timer 1")
    {
        Path = System.IO.Path.Combine(keeper.Directory, $"watchdog{Guid.NewGuid():N}");
        File.WriteAllText(Path, driver + "\n");
    }

    public string Path { get; }

    public string[] Lines => File.ReadAllLines(Path);

    public bool IsDisarmed => Lines[^1] == "disarmed";

    private int Feeds => Lines.Count(static line => line.StartsWith("fed ", StringComparison.Ordinal));

    /// <summary>Waits until it is fed twice more.</summary>
    public async Task IsFedAsync()
    {
        var before = Feeds;
        await Eventually.HoldsAsync("the watchdog be fed", Deadline, () => Feeds >= before + 2, () => string.Join("; ", Lines));
    }

    /// <summary>Waits until nobody feeds it any more.</summary>
    public Task StarvesAsync() => Eventually.HoldsAsync("the watchdog starve", Deadline, () => SinceLastFeed > Silence && !IsDisarmed, () => string.Join("; ", Lines));

    public Task IsDisarmedAsync() => Eventually.HoldsAsync("the watchdog be disarmed", Deadline, () => IsDisarmed, () => string.Join("; ", Lines));

    private TimeSpan SinceLastFeed =>
        TimeSpan.FromMicroseconds((LeasePage.Now - long.Parse(Lines.Last(static line => line.StartsWith("fed ", StringComparison.Ordinal)).Split(' ')[1], CultureInfo.InvariantCulture)) / 1000);
}
