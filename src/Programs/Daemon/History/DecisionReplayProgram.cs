using System.Globalization;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.History;

/// <summary>
/// Implements <c>membershipd --replay</c>, which checks that this version makes the same decisions as the version that wrote a decision
/// log. It starts nothing and needs no cluster.
/// </summary>
internal static class DecisionReplayProgram
{
    /// <summary>Replays a decision log and returns the exit code: 0 if all decisions match, 1 if one differs.</summary>
    /// <exception cref="DaemonStartException">The file cannot be read.</exception>
    public static int Run(string path, TextWriter output)
    {
        var file = Read(path);
        if (file.Header.IsCut) output.WriteLine("The current view had more changes than the log retains. Only earlier views are replayed.");
        if (file.Steps.Count == 0)
        {
            output.WriteLine($"The log contains no decisions of node {file.Header.Node}.");
            return ExitCode.Ok;
        }

        var difference = Replay(path, file);
        if (DecisionReplay.CountSkippedViews(file.Steps) is > 0 and var skipped)
            output.WriteLine(
                $"Skipped the resource decisions of {Plural.Format(skipped, "view")} under a protocol version below "
                + $"{ProtocolVersions.Oldest}. To check them, replay the file with version {file.Header.Version}, which recorded it.");
        if (difference is null)
        {
            output.WriteLine(
                $"Replayed {Plural.Format(DecisionReplay.CountCheckedDecisions(file.Steps), "decision")} of node {file.Header.Node} "
                + $"(version {file.Header.Version}) from {FormatTime(file.Steps[0].At)} to {FormatTime(file.Steps[^1].At)}. "
                + $"This version ({DaemonVersion.Text}) makes the same decisions.");
            return ExitCode.Ok;
        }

        output.WriteLine($"{FormatTime(difference.At)}, line {difference.Step + 2}, after {difference.After}:");
        output.WriteLine($"  recorded decision for {difference.Name}: {difference.Was}");
        output.WriteLine(
            $"  this version ({DaemonVersion.Text}) decides: "
            + $"{difference.Is}{(difference.Reason.Length > 0 ? $": {difference.Reason}" : "")}");
        return ExitCode.ReplayMismatch;
    }

    private static DecisionDifference? Replay(string path, DecisionLogFile file)
    {
        try
        {
            return DecisionReplay.Run(new NodeId(file.Header.Node), file.Steps);
        }
        catch (Exception exception) when (exception is InvalidDataException or InvariantBrokenException)
        {
            throw new DaemonStartException(ExitCode.BadStateDirectory, $"{path}: {exception.Message}");
        }
        catch (Exception failure) when (failure is KeyNotFoundException or ArgumentException or InvalidOperationException)
        {
            // The decision logic relies on consistent steps, which a damaged file does not have.
            throw new DaemonStartException(
                ExitCode.BadStateDirectory, $"{path}: the file is damaged, or it reproduces a defect of this version: {failure}");
        }
    }

    private static DecisionLogFile Read(string path)
    {
        try
        {
            return DecisionLogFile.Read(File.ReadAllBytes(path));
        }
        catch (InvalidDataException exception)
        {
            throw new DaemonStartException(ExitCode.BadStateDirectory, $"{path}: {exception.Message}");
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new DaemonStartException(ExitCode.InputOutput, $"{path} cannot be read: {unreadable.Message}");
        }
    }

    private static string FormatTime(Instant at) =>
        DecisionLogFile.ToWallClock(at).ToString("yyyy-MM-dd HH:mm:ss.fff 'UTC'", CultureInfo.InvariantCulture);
}
