using System.Globalization;
using System.Text;
using Membership.Keeper;
using Membership.Keeper.Watchdog;
using Membership.KeeperContract;

namespace Membership.WatchedKeeper;

/// <summary>
/// The first line has the name of the driver, the shortest time in seconds that it takes, and perhaps the words <c>alarm</c>, <c>stops-on-close</c> and <c>endless</c>.
/// With <c>pretimeout</c> it acts 9 s early until the line <c>no-pretimeout</c> is written; with <c>fixed-pretimeout</c> it always does.
/// Below it: <c>time SECONDS</c>, <c>fed NANOSECONDS</c> of the clock of <see cref="LeasePage.Now"/>, and <c>disarmed</c>.
/// </summary>
internal sealed class FileWatchdog : IWatchdog
{
    private const int LongTime = 60;

    private readonly string _path;
    private readonly int _least;
    private readonly string[] _words;

    public FileWatchdog(int descriptor)
    {
        (Descriptor, _path) = (descriptor, new FileInfo($"/proc/self/fd/{descriptor}").LinkTarget!);   // it is open
        var words = File.ReadLines(_path).First().Split(' ');
        _words = words;
        _least = int.Parse(words[1], CultureInfo.InvariantCulture);
        Traits = new WatchdogTraits(words[0], words.Contains("alarm"), !words.Contains("stops-on-close"), words.Contains("endless"));
    }

    public int Descriptor { get; }

    public WatchdogTraits Traits { get; }

    public TimeSpan? Timeout => TimeSpan.FromSeconds(File.ReadLines(_path).LastOrDefault(static line => line.StartsWith("time ", StringComparison.Ordinal)) is { } line ? int.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture) : LongTime);

    public TimeSpan Pretimeout =>
        TimeSpan.FromSeconds(_words.Contains("fixed-pretimeout")
            || (_words.Contains("pretimeout") && !File.ReadLines(_path).Contains("no-pretimeout")) ? 9 : 0);

    public void DisablePretimeout() => Write("no-pretimeout");

    public bool TrySetTimeout(TimeSpan timeout) => timeout.TotalSeconds >= _least && Write(string.Create(CultureInfo.InvariantCulture, $"time {timeout.TotalSeconds}"));

    public bool Feed() => Write(string.Create(CultureInfo.InvariantCulture, $"fed {LeasePage.Now}"));

    public void Disarm()
    {
        Write("disarmed");
        _ = Posix.Close(Descriptor);
    }

    private unsafe bool Write(string line)
    {
        var bytes = Encoding.ASCII.GetBytes(line + "\n");
        fixed (byte* start = bytes) return Posix.Write(Descriptor, start, (nuint)bytes.Length) == bytes.Length;
    }
}
