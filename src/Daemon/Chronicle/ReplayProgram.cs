using System.Globalization;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Chronicle;

/// <summary>Implements <c>membershipd --replay</c>, which checks that this version makes the same decisions as the version that wrote a decision log. It starts nothing and needs no cluster.</summary>
internal static class ReplayProgram
{
    /// <summary>Replays a decision log and returns the exit code: 0 if all decisions match, 1 if one differs.</summary>
    /// <exception cref="StartException">The file cannot be read.</exception>
    public static int Run(string name, TextWriter output)
    {
        var file = Read(name);
        var decided = file.Steps.Count(static step => step.Decided.Count > 0);
        if (file.Head.IsCut) output.WriteLine("The current view had more changes than the log retains. Only earlier views are replayed.");
        if (file.Steps.Count == 0)
        {
            output.WriteLine($"The log contains no decisions of node {file.Head.Node}.");
            return ExitCode.Ok;
        }

        var difference = Replay(name, file);
        if (difference is null)
        {
            output.WriteLine($"Replayed {decided} decisions of node {file.Head.Node} (version {file.Head.Version}) from {Text(file.Steps[0].At)} to {Text(file.Steps[^1].At)}. This version ({DaemonVersion.Text}) makes the same decisions.");
            return ExitCode.Ok;
        }

        output.WriteLine($"{Text(difference.At)}, line {difference.Step + 2}, after {difference.After}:");
        output.WriteLine($"  recorded decision for {difference.Name}: {difference.Was}");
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
