using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <content>Tests the Report sample, in C# and Python, in which clients serve a failover resource.</content>
public sealed partial class SampleTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(60);

    [PythonGrpcFact]
    public async Task Report_runs_in_one_client_at_a_time_and_fails_over_when_the_client_or_daemon_is_killed()
    {
        await using var first = SampleProcess.Start("Report", cluster.Socket(1));
        await using var second = SampleProcess.Start("Report", cluster.Socket(2));
        await using var python = SampleProcess.StartPython("Report/report.py", GeneratePythonModules("resources"), cluster.Socket(3));
        SampleProcess[] programs = [first, second, python];

        var killed = await WaitForActiveProcessAsync(programs);
        killed.Kill();
        var orphan = await WaitForActiveProcessAsync([.. programs.Except([killed])]);
        var killedNode = Array.IndexOf(programs, orphan) + 1;
        cluster.Kill(killedNode);
        var last = await WaitForActiveProcessAsync([.. programs.Except([killed, orphan])]);
        await last.StopAsync();
        cluster.Start(killedNode);
        await cluster.WaitForQuorateViewAsync();

        var starts = programs.SelectMany(ParseWorkSteps).GroupBy(step => step.Number).OrderBy(start => start.Key).ToList();
        Assert.True(starts.Count >= 3, $"{starts.Count} starts");
        Assert.All(
            starts.Zip(starts.Skip(1)),
            pair => Assert.True(
                pair.First.Max(step => step.At) < pair.Second.Min(step => step.At),
                $"{pair.First.Key} and {pair.Second.Key} were active at the same time"));
    }

    /// <summary>Waits until one of the processes is doing the work, and returns it.</summary>
    private static async Task<SampleProcess> WaitForActiveProcessAsync(SampleProcess[] programs)
    {
        await Eventually.HoldsAsync(
            "one of the processes start working", WaitLimit, () => programs.Any(program => ParseWorkSteps(program).Any()),
            () => string.Join("\n---\n", programs.Select(program => string.Join('\n', program.Lines))));
        return programs.First(program => ParseWorkSteps(program).Any());
    }

    /// <summary>
    /// Generates Python modules from an API proto file, with the command given in the script's header. Returns their directory.
    /// </summary>
    private string GeneratePythonModules(string api)
    {
        var modules = Directory.CreateDirectory(Path.Combine(cluster.Folder, "python")).FullName;
        var (code, _, error) = ExternalCommand.Execute(
            "protoc", WaitLimit, "-I", Path.Combine(ExecutablesUnderTest.RepositoryRoot, "proto"), $"--python_out={modules}",
            $"membership/v1/{api}.proto", "membership/v1/access.proto");
        Assert.True(code == 0, error);
        return modules;
    }

    private static IEnumerable<(ulong Number, long At)> ParseWorkSteps(SampleProcess program) =>
        program.Lines.Select(line => line.Split(' ')).Where(words => words is ["report", _, "works", _])
            .Select(words => (ulong.Parse(words[1], CultureInfo.InvariantCulture), long.Parse(words[3], CultureInfo.InvariantCulture)));
}
