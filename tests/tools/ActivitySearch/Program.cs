using System.Diagnostics;
using Membership.ActivitySearch;

// --short searches the scenarios of the unit tests, and --first stops at the first failure.
// A NAME selects the scenarios and expectations whose names contain it.
var names = args.Where(static argument => argument is not ("--short" or "--first")).ToList();
var expectations = Expectations.All.Where(expectation => IsSelected(expectation.Scenario)).ToList();
var scenarios = (args.Contains("--short") ? Scenarios.Short : Scenarios.Full).Where(IsSelected).ToList();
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

bool IsSelected(Scenario scenario) => names.Count == 0 || names.Exists(name => scenario.Name.Contains(name, StringComparison.Ordinal));

static (string, string?) Run(Scenario scenario)
{
    var watch = Stopwatch.StartNew();
    var result = Search.Run(scenario);
    Console.WriteLine($"{scenario.Name,-38} {result.States,8} states {watch.Elapsed.TotalSeconds,5:F1} s  {scenario.Budget}");
    return (scenario.Name, result.Counterexample);
}
