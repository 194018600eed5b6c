using Membership.Cli.Configuration;
using Membership.Cli.Problems;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Checks;

/// <summary>
/// Converts a running daemon's status into findings for <c>mbr doctor</c>: one per problem and one per passed check. Has no side effects.
/// </summary>
internal static class ClusterFindings
{
    /// <summary>Returns the problems that the daemon reports, most severe first, followed by the checks that passed.</summary>
    public static IReadOnlyList<DoctorFinding> FromStatus(GetStatusResponse status)
    {
        List<DoctorFinding> reported = [.. ProblemList.FromStatus(status).Shown.Select(FromProblem)];
        return [.. reported, .. GetPassedChecks(status).Where(passed => reported.TrueForAll(finding => finding.Check != passed.Check))];
    }

    /// <summary>Reports configuration drift: differences between the configuration file and the running daemon.</summary>
    public static DoctorFinding CheckConfigurationDrift(ReloadResponse response)
    {
        if (response.Mistakes.Where(static each => each.Kind != MistakeKind.PendingEdit).ToList() is [var first, ..] errors)
            return DoctorFinding.Critical(
                "drift",
                $"the daemon's {(first.Kind == MistakeKind.KeyFile ? "key" : "configuration")} file now has "
                + $"{Plural.Format(errors.Count, "error")}; {(first.Line > 0 ? $"line {first.Line}: " : "")}{first.Message}",
                response.StartsFromCopy
                    ? $"correct the error; {ApplyAdvice.AfterError(first.Kind, response.HowToApply)}; "
                      + "until then, the daemon restarts with the committed files"
                    : "run mbr config check and fix the file; the daemon cannot restart with it");
        if (response.Mistakes.Count > 0 || (response.PendingEdit && response.Differences.Count > 0))
            return DoctorFinding.Warning(
                "drift", "the configuration file has a change that was not applied", ApplyAdvice.ForOwnFile(response));
        if (response.Differences.Count == 0)
            return DoctorFinding.Ok("drift", "the active configuration matches the configuration file");
        var names = string.Join(", ", response.Differences.Select(static each => each.What));
        var steps = RestartAdvice.ListInstructions(response.Differences);
        // A reload takes a new key file on a managed node too.
        if (response.Differences.Where(static each => !each.NeedsRestart).ToList() is [_, ..] changes)
            steps = steps.Prepend(ApplyAdvice.ForOwnFile(changes is [{ What: "keys" }] ? ApplyMethod.Reload : response.HowToApply));
        return DoctorFinding.Warning(
            "drift", $"the configuration file differs from the active configuration: {names}", string.Join("; ", steps));
    }

    private static DoctorFinding FromProblem(Problem problem)
    {
        var state = problem.HiddenMs > 0 || problem.Level == ProblemLevel.Note ? CheckState.Ok
            : problem.Level == ProblemLevel.Warning ? CheckState.Warning
            : CheckState.Critical;
        var fix = string.Join(
            "; ", new[] { problem.Next.TrimEnd('.'), ProblemFormatter.FormatCommand(problem) }.Where(static part => part.Length > 0));
        return new DoctorFinding(GetCheckName(problem), state, problem.HiddenMs > 0 ? $"hidden: {problem.Text}" : problem.Text, fix);
    }

    // Scripts depend on the doctor's check names, so map these problem kinds to them.
    private static string GetCheckName(Problem problem) => ProblemList.GetKind(problem) switch
    {
        "node-lost" or "node-frozen" or "node-deaf" or "node-unheard" or "node-held-out" or "partition" => "nodes",
        "node-twins" => "twins",
        "link-down" => "links",
        "link-narrow" => "mtu",
        "wrong-key" => "keys",
        "fault-injection" => "faults",
        "no-quorum" => "quorum",
        var kind => kind,
    };

    // Lists each check with its measured values. Only the daemon decides whether a value is bad; the caller then shows the problem instead.
    private static IEnumerable<DoctorFinding> GetPassedChecks(GetStatusResponse status)
    {
        var links = status.Nodes.SelectMany(static node => node.Links)
            .Where(static link => link is { State: LinkState.Up, DatagramBytes: > 0 })
            .ToList();
        var versions = status.Nodes.Select(static node => node.Version).Where(static version => version.Length > 0).ToList();
        yield return DoctorFinding.Ok(
            "nodes",
            status.Nodes.Count == 1
                ? "the only node is a member"
                : $"{status.Nodes.Count(static node => node.State == NodeState.Member)} of {status.Nodes.Count} nodes are members");
        yield return DoctorFinding.Ok("links", ClusterChecks.CheckLinks(status, 1, null).Message);
        yield return DoctorFinding.Ok(
            "mtu",
            links.Count == 0
                ? "no link to another node is up"
                : $"every link carries UDP packets of at least {links.Min(static link => link.DatagramBytes)} bytes");
        yield return DoctorFinding.Ok(
            "versions", $"{versions.Count} of {status.Nodes.Count} nodes are known to run {string.Join(", ", versions.Distinct())}");
        yield return DoctorFinding.Ok(
            "keys",
            $"{status.Dropped.GetValueOrDefault("unknown_key") + status.Dropped.GetValueOrDefault("bad_tag")} packets dropped for a wrong "
            + $"key since the daemon started");
        yield return DoctorFinding.Ok(
            "digests",
            $"{status.Dropped.GetValueOrDefault("configuration_differs")} handshakes rejected for a configuration mismatch since the "
            + $"daemon started");
        // The reason includes the vote count.
        yield return DoctorFinding.Ok(
            "quorum",
            status.QuorumReason.Length > 0
                ? status.QuorumReason
                : $"{status.Votes} of {status.VotesExpected} votes, need {status.VotesNeeded}");
    }
}
