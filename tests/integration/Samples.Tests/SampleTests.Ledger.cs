using System.Globalization;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <content>Tests the Ledger sample, in C# and Python: a lock with a store that checks fencing tokens.</content>
public sealed partial class SampleTests
{
    [PythonGrpcFact]
    public async Task Ledger_takes_no_entry_of_a_program_that_was_frozen_with_the_lock()
    {
        var file = Path.Combine(cluster.Folder, "ledger");
        await using var first = SampleRun.Start("Ledger", cluster.Socket(1), file);
        await using var second = SampleRun.Start("Ledger", cluster.Socket(2), file);
        await using var foreign = SampleRun.StartPython("Ledger/ledger.py", PythonModules("locks"), cluster.Socket(3), file);
        SampleRun[] programs = [first, second, foreign];
        foreach (var program in programs) await program.PrintsAsync("an entry", static line => line.StartsWith("balance ", StringComparison.Ordinal));

        foreach (var program in programs)
        {
            while (!program.Lines.Any(static line => line.StartsWith("refused, ", StringComparison.Ordinal))) await FreezeWithLockAsync(program, programs);
        }

        foreach (var program in programs) await program.StopAsync();
        var entries = (await File.ReadAllLinesAsync(file)).Select(static line => line.Split(' ').Select(static word => long.Parse(word, CultureInfo.InvariantCulture)).ToArray()).ToList();
        Assert.Equal(Enumerable.Range(1, entries.Count).Select(static number => (long)number), entries.Select(static entry => entry[1]));
        Assert.Equal(entries.Select(static entry => entry[0]).Order(), entries.Select(static entry => entry[0]));
        Assert.Equal(entries.Count, programs.Sum(static program => program.Lines.Count(static line => line.StartsWith("balance ", StringComparison.Ordinal))));
    }

    /// <summary>Suspends a process as soon as it reports that it holds the lock, and resumes it after another process has written.</summary>
    private static async Task FreezeWithLockAsync(SampleRun program, SampleRun[] all)
    {
        var seen = program.Lines.Count;
        await program.PrintsAsync("that it has the lock", line => program.Lines.Skip(seen).Any(static later => later.StartsWith("has the lock", StringComparison.Ordinal)));
        program.Signal("STOP");
        var before = all.Except([program]).Sum(static other => other.Lines.Count);
        await Eventually.HoldsAsync("the other processes continue", Patience, () => all.Except([program]).Sum(static other => other.Lines.Count) > before + 4);
        program.Signal("CONT");
        await program.PrintsAsync("the outcome of its write", line => program.Lines.Skip(seen).Any(static later => !later.StartsWith("has the lock", StringComparison.Ordinal)));
    }
}
