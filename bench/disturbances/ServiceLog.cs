using System.Globalization;
using Membership.Bench.Failover;
using Membership.Namespaces;

namespace Membership.Bench.Disturbances;

/// <summary>One process of a service, from what it wrote.</summary>
/// <param name="Beats">The Unix times in seconds at which it was running.</param>
internal sealed record ServiceRun(string Node, IReadOnlyList<double> Beats, bool WasStoppedInOrder);

/// <summary>What the processes of service.sh have written. It does not depend on the system that runs them.</summary>
internal sealed class ServiceLog(FailoverTestBed bed)
{
    /// <summary>May run on any node, and prefers the first.</summary>
    public const string Ordinary = "ordinary";

    /// <summary>Like <see cref="Ordinary"/>, but fails over only after fencing.</summary>
    public const string Exclusive = "exclusive";

    /// <summary>Runs only on the second node, which is never disturbed alone.</summary>
    public const string Bystander = "bystander";

    /// <summary>A process without a beat for this many seconds is not running.</summary>
    public const double GapMax = 0.5;

    private const double BeatInterval = 0.05;

    public static readonly string Program = Path.Combine(ExecutablesUnderTest.RepositoryRoot, "bench/disturbances/service.sh");

    public string Folder { get; } = Directory.CreateDirectory(Path.Combine(bed.Folder, "services")).FullName;

    public static double Now => (DateTime.UtcNow - DateTime.UnixEpoch).TotalSeconds;

    /// <summary>Returns how many seconds an older process ran after a newer one had started on another node.</summary>
    public static double MeasureOverlap(IReadOnlyList<ServiceRun> runs) => BeatInterval * runs.Sum(older => older.Beats.Count(
        beat => runs.Any(newer => newer.Node != older.Node
            && newer.Beats[0] > older.Beats[0] && newer.Beats[0] < beat && beat < newer.Beats[^1])));

    /// <summary>Returns the longest time in seconds, from a time until now, in which none of the processes ran.</summary>
    public static double MeasurePause(IReadOnlyList<ServiceRun> runs, double since)
    {
        List<double> beats = [since, .. runs.SelectMany(static run => run.Beats).Where(beat => beat > since).Order(), Now];
        return beats.Zip(beats.Skip(1)).Max(static pair => pair.Second - pair.First);
    }

    /// <summary>Returns the processes of a service that were running at or after a time, oldest first.</summary>
    public List<ServiceRun> Read(string service, double since) =>
    [
        .. from path in Directory.EnumerateFiles(Folder, $"{service} *")
           let lines = File.ReadAllLines(path)
           let beats = lines.Where(static line => line != "stopped").Select(ParseTime).ToList()
           where beats.Count > 0 && beats[^1] >= since - GapMax
           orderby beats[0]
           select new ServiceRun(Path.GetFileName(path).Split(' ')[1], beats, lines[^1] == "stopped"),
    ];

    /// <summary>Writes a script for the ordinary service, and returns its path. It is an init script and a notify script.</summary>
    public string WriteControlScript()
    {
        var path = Path.Combine(bed.Folder, "control");
        if (File.Exists(path)) return path;
        File.WriteAllText(path, $"""
            #!/bin/sh
            case "$1 $3" in
                status*) [ -e /run/service.pid ] && echo running && exit 0; echo stopped; exit 3 ;;
                start* | *MASTER)
                    [ ! -e /run/service.pid ] || exit 0
                    setsid {Program} {Folder} {Ordinary} >/dev/null 2>&1 &
                    echo $! > /run/service.pid ;;
                *) [ ! -e /run/service.pid ] || kill "$(cat /run/service.pid)"; rm -f /run/service.pid ;;
            esac

            """);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return path;
    }

    public bool IsRunningOn(string service, string node) => Read(service, Now) is [var only] && only.Node == node;

    private static double ParseTime(string line) => double.Parse(line.Replace(',', '.'), CultureInfo.InvariantCulture);
}
