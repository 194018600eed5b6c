using System.Globalization;
using System.Text;
using Membership.Keeper.Watchdog;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.WatchedKeeper;

/// <summary>
/// A fake watchdog device backed by a file. The first line holds the driver name, the minimum timeout in seconds and the optional flags
/// <c>alarm</c>, <c>stops-on-close</c> and <c>endless</c>. With the flag <c>pretimeout</c>, the watchdog fires 9 s early until the line
/// <c>no-pretimeout</c> is written. With <c>fixed-pretimeout</c>, it always fires early. Each operation appends a line:
/// <c>time SECONDS</c>, <c>fed NANOSECONDS</c> (on the clock of <see cref="LeasePage.MonotonicNowNs"/>) or <c>disarmed</c>.
/// </summary>
internal sealed class FileWatchdog : IWatchdog
{
    private const int DefaultTimeoutSeconds = 60;

    private readonly string _path;
    private readonly int _minTimeoutSeconds;
    private readonly string[] _headerFields;

    public FileWatchdog(int descriptor)
    {
        // Not null, because the descriptor is open.
        (Descriptor, _path) = (descriptor, new FileInfo($"/proc/self/fd/{descriptor}").LinkTarget!);
        var headerFields = File.ReadLines(_path).First().Split(' ');
        _headerFields = headerFields;
        _minTimeoutSeconds = int.Parse(headerFields[1], CultureInfo.InvariantCulture);
        Traits = new WatchdogTraits(
            headerFields[0], headerFields.Contains("alarm"), !headerFields.Contains("stops-on-close"), headerFields.Contains("endless"));
    }

    public int Descriptor { get; }

    public WatchdogTraits Traits { get; }

    public TimeSpan? Timeout =>
        TimeSpan.FromSeconds(
            File.ReadLines(_path).LastOrDefault(static line => line.StartsWith("time ", StringComparison.Ordinal)) is { } line
                ? int.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture)
                : DefaultTimeoutSeconds);

    public TimeSpan Pretimeout =>
        TimeSpan.FromSeconds(_headerFields.Contains("fixed-pretimeout")
            || (_headerFields.Contains("pretimeout") && !File.ReadLines(_path).Contains("no-pretimeout")) ? 9 : 0);

    public void DisablePretimeout() => Write("no-pretimeout");

    public bool TrySetTimeout(TimeSpan timeout) =>
        timeout.TotalSeconds >= _minTimeoutSeconds && Write(string.Create(CultureInfo.InvariantCulture, $"time {timeout.TotalSeconds}"));

    public bool Feed() => Write(string.Create(CultureInfo.InvariantCulture, $"fed {LeasePage.MonotonicNowNs}"));

    public void Disarm()
    {
        Write("disarmed");
        _ = Libc.Close(Descriptor);
    }

    private unsafe bool Write(string line)
    {
        var bytes = Encoding.ASCII.GetBytes(line + "\n");
        fixed (byte* start = bytes) return Libc.Write(Descriptor, start, (nuint)bytes.Length) == bytes.Length;
    }
}
