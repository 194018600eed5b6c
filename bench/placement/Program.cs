// Measures how long the resource table takes to place 500 resources on 64 nodes.
// Exits with code 1 if a median misses the target.
//
//   dotnet run -c Release --project bench/placement
using System.Globalization;
using Membership.Bench.Placement;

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
Console.WriteLine("| Layout | Step | Median |\n| --- | --- | --- |");
var slowest = 0.0;
foreach (var layout in ConstraintLayout.All)
{
    var workload = new TableWorkload(layout.Resources);
    foreach (var (step, measure) in steps)
    {
        var rounds = Enumerable.Range(0, WarmUpRounds + Rounds).Select(_ => measure(workload)).ToList();
        var median = GetMedian(rounds.Skip(WarmUpRounds));
        Console.WriteLine($"| {layout.Name} | {step} | {median:F2} ms |");
        slowest = Math.Max(slowest, median);
    }
}

Console.WriteLine($"\nSlowest median: {slowest:F2} ms. Target: under {TargetMilliseconds} ms.");
return slowest < TargetMilliseconds ? 0 : 1;

static double GetMedian(IEnumerable<TimeSpan> times) => times.Order().ElementAt(Rounds / 2).TotalMilliseconds;
