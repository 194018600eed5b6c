using System.Globalization;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Chronicle;

/// <summary><c>membershipd --replay</c>: does this version decide as the one did that wrote the file? Nothing is started, and no cluster is needed.</summary>
internal static class ReplayProgram
{
    /// <summary>Returns the exit code: 0 all decisions are the same, 1 one is not.</summary>
    /// <exception cref="StartException">The file cannot be read.</exception>
    public static int Run(string name, TextWriter output)
    {
        var file = Read(name);
        var decided = file.Steps.Count(static step => step.Decided.Count > 0);
        if (file.Head.IsCut) output.WriteLine("The view in force had more changes than are kept: what follows is about those before it.");
        if (file.Steps.Count == 0)
        {
            output.WriteLine($"Node {file.Head.Node} had decided nothing.");
            return ExitCode.Ok;
        }

        var difference = Replay(name, file);
        if (difference is null)
        {
            output.WriteLine($"{decided} decisions of node {file.Head.Node} (version {file.Head.Version}) between {Text(file.Steps[0].At)} and {Text(file.Steps[^1].At)}: this version ({DaemonVersion.Text}) decides the same.");
            return ExitCode.Ok;
        }

        output.WriteLine($"{Text(difference.At)}, line {difference.Step + 2}, after {difference.After}:");
        output.WriteLine($"  {difference.Name} was: {difference.Was}");
        output.WriteLine($"  this version ({DaemonVersion.Text}) decides: {difference.Is}{(difference.Reason.Length > 0 ? $": {difference.Reason}" : "")}");
        return ExitCode.Differs;
    }

    private static DecisionDifference? Replay(string name, DecisionFile file)
    {
        try
        {
            return DecisionReplay.Run(new NodeId(file.Head.Node), file.Steps);
        }
        catch (Exception wrong) when (wrong is InvalidDataException or InvariantBrokenException)
        {
            throw new StartException(ExitCode.BadState, $"{name}: {wrong.Message}");
        }
        catch (Exception failure) when (failure is KeyNotFoundException or ArgumentException or InvalidOperationException)
        {
            // The decision logic relies on consistent steps, which a damaged file does not have.
            throw new StartException(ExitCode.BadState, $"{name}: the file is damaged, or it reproduces a defect of this version: {failure}");
        }
    }

    private static DecisionFile Read(string name)
    {
        try
        {
            return DecisionFile.Read(File.ReadAllBytes(name));
        }
        catch (InvalidDataException wrong)
        {
            throw new StartException(ExitCode.BadState, $"{name}: {wrong.Message}");
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new StartException(ExitCode.InputOutput, $"{name} cannot be read: {unreadable.Message}");
        }
    }

    private static string Text(Instant at) => DecisionFile.TimeOf(at).ToString("yyyy-MM-dd HH:mm:ss.fff 'UTC'", CultureInfo.InvariantCulture);
}
