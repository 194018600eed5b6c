using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <content>Tests the Report sample, in C# and Python, in which clients serve a failover resource.</content>
public sealed partial class SampleTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    [PythonGrpcFact]
    public async Task Report_works_in_one_program_at_a_time_and_goes_on_in_another_one_when_program_or_daemon_is_killed()
    {
        await using var first = SampleRun.Start("Report", cluster.Socket(1));
        await using var second = SampleRun.Start("Report", cluster.Socket(2));
        await using var foreign = SampleRun.StartPython("Report/report.py", PythonModules("resources"), cluster.Socket(3));
        SampleRun[] programs = [first, second, foreign];

        var killed = await NextAsync(programs);
        killed.Kill();
        var orphan = await NextAsync([.. programs.Except([killed])]);
        var lost = Array.IndexOf(programs, orphan) + 1;
        cluster.Kill(lost);
        var last = await NextAsync([.. programs.Except([killed, orphan])]);
        await last.StopAsync();
        cluster.Start(lost);
        await cluster.FormAsync();

        var starts = programs.SelectMany(Steps).GroupBy(step => step.Number).OrderBy(start => start.Key).ToList();
        Assert.True(starts.Count >= 3, $"{starts.Count} starts");
        Assert.All(starts.Zip(starts.Skip(1)), pair => Assert.True(pair.First.Max(step => step.At) < pair.Second.Min(step => step.At), $"{pair.First.Key} and {pair.Second.Key} were active at the same time"));
    }

    /// <summary>Waits until one of the processes is doing the work, and returns it.</summary>
    private static async Task<SampleRun> NextAsync(SampleRun[] programs)
    {
        await Eventually.HoldsAsync("one of the processes start working", Patience, () => programs.Any(program => Steps(program).Any()), () => string.Join("\n---\n", programs.Select(program => string.Join('\n', program.Lines))));
        return programs.First(program => Steps(program).Any());
    }

    /// <summary>Generates Python modules from an API proto file, with the command given in the script's header. Returns their directory.</summary>
    private string PythonModules(string api)
    {
        var modules = Directory.CreateDirectory(Path.Combine(cluster.Folder, "python")).FullName;
        var (code, _, error) = Command.Execute("protoc", Patience, "-I", Path.Combine(DaemonProgram.RepositoryRoot, "proto"), $"--python_out={modules}", $"membership/v1/{api}.proto", "membership/v1/access.proto");
        Assert.True(code == 0, error);
        return modules;
    }

    private static IEnumerable<(ulong Number, long At)> Steps(SampleRun program) =>
        program.Lines.Select(line => line.Split(' ')).Where(words => words is ["report", _, "works", _])
            .Select(words => (ulong.Parse(words[1], CultureInfo.InvariantCulture), long.Parse(words[3], CultureInfo.InvariantCulture)));
}
