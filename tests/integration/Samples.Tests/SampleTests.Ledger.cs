using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <content>Tests the Ledger sample, in C# and Python: a lock with a store that checks fencing tokens.</content>
public sealed partial class SampleTests
{
    [PythonGrpcFact]
    public async Task Ledger_rejects_the_write_of_a_client_that_was_frozen_while_holding_the_lock()
    {
        var file = Path.Combine(cluster.Folder, "ledger");
        await using var first = SampleProcess.Start("Ledger", cluster.Socket(1), file);
        await using var second = SampleProcess.Start("Ledger", cluster.Socket(2), file);
        await using var python = SampleProcess.StartPython("Ledger/ledger.py", GeneratePythonModules("locks"), cluster.Socket(3), file);
        SampleProcess[] programs = [first, second, python];
        foreach (var program in programs)
            await program.WaitForLineAsync("an entry", static line => line.StartsWith("balance ", StringComparison.Ordinal));

        foreach (var program in programs)
        {
            while (!program.Lines.Any(static line => line.StartsWith("refused, ", StringComparison.Ordinal)))
                await FreezeWithLockAsync(program, programs);
        }

        foreach (var program in programs) await program.StopAsync();
        var entries = (await File.ReadAllLinesAsync(file))
            .Select(static line => line.Split(' ').Select(static text => long.Parse(text, CultureInfo.InvariantCulture)).ToArray())
            .ToList();
        Assert.Equal(Enumerable.Range(1, entries.Count).Select(static number => (long)number), entries.Select(static entry => entry[1]));
        Assert.Equal(entries.Select(static entry => entry[0]).Order(), entries.Select(static entry => entry[0]));
        Assert.Equal(
            entries.Count,
            programs.Sum(static program => program.Lines.Count(static line => line.StartsWith("balance ", StringComparison.Ordinal))));
    }

    /// <summary>
    /// Suspends a process as soon as it reports that it holds the lock, and resumes it after another process has written.
    /// </summary>
    private static async Task FreezeWithLockAsync(SampleProcess program, SampleProcess[] all)
    {
        var lineCount = program.Lines.Count;
        await program.WaitForLineAsync("that it has the lock", line =>
            program.Lines.Skip(lineCount).Any(static later => later.StartsWith("has the lock", StringComparison.Ordinal)));
        program.Signal("STOP");
        var before = all.Except([program]).Sum(static other => other.Lines.Count);
        await Eventually.HoldsAsync(
            "the other processes continue", WaitLimit, () => all.Except([program]).Sum(static other => other.Lines.Count) > before + 4);
        program.Signal("CONT");
        await program.WaitForLineAsync("the outcome of its write", line =>
            program.Lines.Skip(lineCount).Any(static later => !later.StartsWith("has the lock", StringComparison.Ordinal)));
    }
}
