using System.Diagnostics;
using Membership.ActivitySearch;
using Membership.ActivitySearch.Stops;

// --short searches the scenarios of the unit tests, and --first stops at the first failure.
// A NAME selects the scenarios and expectations whose names contain it.
var names = args.Where(static argument => argument is not ("--short" or "--first")).ToList();
var isShort = args.Contains("--short");
var expectations = Expectations.All.Where(expectation => IsSelected(expectation.Scenario.Name)).ToList();
List<(string Name, object Bounds, Func<SearchResult> Run)> searches =
[
    .. (isShort ? Scenarios.Short : Scenarios.Full).Select(static each => Describe(each.Name, each.Budget, () => Search.Run(each))),
    .. (isShort ? StopSearch.Short : StopSearch.Full).Select(static each => Describe(each.Name, $"{each.StepCount} steps", each.Run)),
];
var scenarios = searches.FindAll(search => IsSelected(search.Name));
if (expectations.Count + scenarios.Count == 0)
{
    Console.Error.WriteLine("No scenario has such a name. Usage: Membership.ActivitySearch [--short] [--first] [NAME...]");
    return 64;
}

var (passed, failed) = (0, 0);
foreach (var (name, failure) in expectations.Select(static one => (one.Scenario.Name, one.Check())).Concat(scenarios.Select(Run)))
{
    if (failure is null)
    {
        passed++;
        continue;
    }

    failed++;
    Console.WriteLine($"FAILED {name}: {failure}");
    if (args.Contains("--first")) break;
}

Console.WriteLine($"{passed} passed, {failed} failed");
return failed == 0 ? 0 : 1;

bool IsSelected(string scenario) => names.Count == 0 || names.Exists(name => scenario.Contains(name, StringComparison.Ordinal));

static (string, object, Func<SearchResult>) Describe(string name, object bounds, Func<SearchResult> run) => (name, bounds, run);

static (string, string?) Run((string Name, object Bounds, Func<SearchResult> Run) search)
{
    var watch = Stopwatch.StartNew();
    var result = search.Run();
    Console.WriteLine($"{search.Name,-38} {result.States,8} states {watch.Elapsed.TotalSeconds,5:F1} s  {search.Bounds}");
    return (search.Name, result.Counterexample);
}
