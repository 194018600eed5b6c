using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Partitions.Engine;

/// <summary>Runs a search as an xUnit test, or replays the trace of a failure.</summary>
internal sealed class CoyoteTest(ITestOutputHelper output)
{
    private const string TraceVariable = "MEMBERSHIP_COYOTE_TRACE";
    private const string RoundsVariable = "MEMBERSHIP_COYOTE_ROUNDS";
    private const int HistoryLines = 25;

    private static readonly string RepositoryRoot = typeof(CoyoteTest).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
        .Single(attribute => attribute.Key == nameof(RepositoryRoot)).Value!;   // the project file sets it

    /// <summary>Gives half of the iterations to Coyote's random strategy, and half to its prioritization strategy (PCT).</summary>
    public void Verify(Topology topology, uint iterations, [CallerMemberName] string test = "")
    {
        if (Environment.GetEnvironmentVariable(TraceVariable) is { Length: > 0 } path) Replay(topology, path);
        else Search(topology, iterations / 2, test);
    }

    private void Search(Topology topology, uint iterationsPerRun, string test)
    {
        var text = Environment.GetEnvironmentVariable(RoundsVariable) ?? "1";
        Assert.True(int.TryParse(text, CultureInfo.InvariantCulture, out var rounds) && rounds > 0, $"{RoundsVariable} must be at least 1");
        var (seed, iterations, steps) = (TestSeedSource.Next(), 0, 0L);
        var seeds = new Random(seed);   // Coyote adds 1 to its seed for each iteration, so neighbouring seeds would repeat each other
        for (var i = 0; i < 2 * rounds; i++)
        {
            var configuration = CoyoteRun.Configure().WithTestingIterations(iterationsPerRun).WithRandomGeneratorSeed((uint)seeds.Next());
            var run = CoyoteRun.Execute(
                topology, i % 2 == 0 ? configuration.WithRandomStrategy() : configuration.WithPrioritizationStrategy(isFair: true, 10));
            (iterations, steps) = (iterations + run.Iterations, steps + run.Steps);
            if (run.Bug is not null) Fail(run, test, seed, iterations);
            Assert.Equal(iterationsPerRun, (uint)run.Iterations);
        }

        output.WriteLine($"{test}: {iterations} iterations, {steps} steps, seed {seed}");
    }

    private static void Fail(CoyoteRun run, string test, int seed, int iteration)
    {
        var path = $".build/coyote/{test}-{seed}-{Environment.ProcessId}.trace";
        Directory.CreateDirectory(Path.Combine(RepositoryRoot, ".build/coyote"));
        File.WriteAllText(Path.Combine(RepositoryRoot, path), run.Trace);
        Assert.Fail($"""
            Bug: {run.Bug}
            Found in iteration {iteration} of seed {seed}. To replay it with its whole history:
              {TraceVariable}={path} dotnet test tests/coyote/Partitions --filter {test}
            The faults (**) and the last events:
            {run.History.Format(HistoryLines)}
            """);
    }

    private void Replay(Topology topology, string path)
    {
        var trace = File.ReadAllText(Path.Combine(RepositoryRoot, path));
        Assert.False(string.IsNullOrWhiteSpace(trace), $"{path} is empty");
        var run = CoyoteRun.Execute(topology, CoyoteRun.Configure().WithReproducibleTrace(trace));
        output.WriteLine(run.History.Format(int.MaxValue));
        Assert.True(run.Bug is null, $"Bug: {run.Bug}");
        output.WriteLine($"The replay of {path} found no bug. Unset {TraceVariable} to search.");
    }
}
