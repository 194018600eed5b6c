// Measures how long the resource table takes to place 500 resources on 64 nodes, compared with the table of protocol version 3.
// Exits with code 1 if a median of the current table misses the target.
//
//   dotnet run -c Release --project bench/placement
using System.Globalization;
using Membership.Bench.Placement;
using Membership.Quorum;

const int WarmUpRounds = 3;
const int Rounds = 21;
const double TargetMilliseconds = 10;

(string Name, Func<TableWorkload, TimeSpan> Measure)[] steps =
[
    ("operation", static workload => workload.MeasureOperation()),
    ("view change", static workload => workload.MeasureViewChange()),
    ("first view", static workload => workload.MeasureFirstView()),
];

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
Console.WriteLine($"{ConstraintLayout.ResourceCount} resources on {ConstraintLayout.NodeCount} nodes, median of {Rounds} rounds\n");
Console.WriteLine("| Layout | Step | Version 4 | Version 3 | Ratio |\n| --- | --- | --- | --- | --- |");
var slowest = 0.0;
foreach (var layout in ConstraintLayout.All)
{
    var current = new TableWorkload(layout.Resources, ProtocolFeatures.ResourceActivity);
    var legacy = new TableWorkload(layout.Resources, ProtocolVersions.V3);
    foreach (var (step, measure) in steps)
    {
        // The tables take turns, so that other load on the machine affects both alike.
        var rounds = Enumerable.Range(0, WarmUpRounds + Rounds).Select(_ => (Current: measure(current), Legacy: measure(legacy))).ToList();
        var now = GetMedian(rounds.Skip(WarmUpRounds).Select(static round => round.Current));
        var before = GetMedian(rounds.Skip(WarmUpRounds).Select(static round => round.Legacy));
        Console.WriteLine($"| {layout.Name} | {step} | {now:F2} ms | {before:F2} ms | {now / before:F2} |");
        slowest = Math.Max(slowest, now);
    }
}

Console.WriteLine($"\nSlowest median of version 4: {slowest:F2} ms. Target: under {TargetMilliseconds} ms.");
return slowest < TargetMilliseconds ? 0 : 1;

static double GetMedian(IEnumerable<TimeSpan> times) => times.Order().ElementAt(Rounds / 2).TotalMilliseconds;
