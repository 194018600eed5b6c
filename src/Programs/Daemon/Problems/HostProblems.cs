using System.Globalization;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Detects problems on this host: disk, certificates, configuration file and CPU scheduling. Each node reports its own.</summary>
internal static class HostProblems
{
    /// <summary>How long a past incident is still reported as a problem.</summary>
    private static readonly TimeSpan RecentIncidentWindow = TimeSpan.FromMinutes(1);

    /// <summary>The remaining certificate lifetime at which the note becomes a warning.</summary>
    private static readonly TimeSpan ExpiryWarningThreshold = TimeSpan.FromDays(3);

    /// <summary>The free space in the state directory, in bytes, below which the disk is reported as almost full.</summary>
    public const long StateFreeBytesMin = 16 * 1024 * 1024;

    /// <summary>The free space, in bytes, that the daemon needs to write its state files.</summary>
    public const long StateBytesNeeded = 256 * 1024;

    /// <summary>Returns the problems of this host, all marked as observed locally.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts) =>
        DetectAll(facts).Select(static problem => problem with { IsObservedLocally = true });

    private static IEnumerable<Problem> DetectAll(ProblemFacts facts)
    {
        var self = facts.Self.Name;
        var process = facts.Process;
        if (process.StateFreeBytes is < StateFreeBytesMin and var free)
        {
            var freeSpaceAdvice = $"Free up space on the file system of {facts.Host.StateDirectory} on {self}";
            yield return free < StateBytesNeeded
                ? new Problem(
                    ProblemKind.DiskFull, self,
                    $"The disk of {self} is full or read-only. {self} cannot write its state and will stop at the next cluster change.",
                    $"{freeSpaceAdvice}. If it has free space, it is out of inodes or became read-only after an error.")
                : new Problem(
                    ProblemKind.DiskLow, self,
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"The disk of {self} is almost full: {free / 1024 / 1024} MiB are free in the state directory. "
                        + $"{self} will stop if it cannot write there."),
                    $"{freeSpaceAdvice}.");
        }

        if (process.StateFreeBytes is null)
            yield return new Problem(
                ProblemKind.DiskFailing, self, $"The free space in the state directory of {self} cannot be determined.",
                $"Check {facts.Host.StateDirectory} on {self}.");
        if (facts.IsStateDiskHung)
            yield return new Problem(
                ProblemKind.DiskFailing, self,
                $"The state disk of {self} hangs. A failover or a change that needs this disk would wait for it.",
                $"Check the disk that holds {facts.Host.StateDirectory} on {self} with dmesg and iostat.");
        else if (process.Clients.SinceDiskError < RecentIncidentWindow)
            yield return new Problem(
                ProblemKind.DiskFailing, self,
                $"{self} failed to write to its state directory within the last minute. It will stop if the errors continue.",
                $"Check the disk that holds {facts.Host.StateDirectory} on {self} with df and dmesg.");
        if (process.CertificateTimeToExpiry is { } left
            && DetectExpiringCertificate(self, self, "for remote clients", left) is { } certificate)
            yield return certificate;
        if (facts.Host.WitnessCertificateLeft is { } witnessLeft
            && DetectExpiringCertificate(self, $"{self}-witness", "for the witness", witnessLeft) is { } forWitness)
            yield return forWitness;
        foreach (var problem in DetectConfigurationProblems(facts)) yield return problem;
        if (facts.Ring?.TimeSinceLastStall < RecentIncidentWindow)
            yield return new Problem(
                ProblemKind.RingThreadStalls, self, $"The daemon on {self} stalled within the last minute because it got no CPU time.",
                $"Check for high load, swapping or a paused virtual machine on {self}.")
            { MergeKey = "" };
        if (process.Clients.Streams.SinceSlowDisconnect < RecentIncidentWindow)
            yield return new Problem(
                ProblemKind.ClientSlow, self, $"A client of {self} was disconnected within the last minute because it stopped reading.",
                $"Find the client in the log of {self} (event 6018).")
            { MergeKey = "" };
        if (facts.AllowsFaultInjection)
            yield return new Problem(
                ProblemKind.FaultInjection, self, $"The daemon on {self} was started with --allow-fault-injection.",
                "In production, restart it without this flag.")
            { MergeKey = "" };
    }

    private static Problem? DetectExpiringCertificate(string self, string subject, string purpose, TimeSpan remaining)
    {
        if (remaining > ClientAccessModule.ExpiryWarningPeriod) return null;
        var expiry = remaining <= TimeSpan.Zero ? "has expired"
            : remaining < TimeSpan.FromDays(1) ? "expires within a day"
            : string.Create(
                CultureInfo.InvariantCulture, $"expires in {(int)remaining.TotalDays} {((int)remaining.TotalDays == 1 ? "day" : "days")}");
        return new Problem(
            ProblemKind.CertificateExpiring, subject, remaining <= ExpiryWarningThreshold ? ProblemLevel.Warning : ProblemLevel.Note,
            $"The certificate of {self} {purpose} {expiry}.",
            $"Issue a new certificate on the host that has your CA (mbr ca issue NODE) and install it on {self}.")
        { MergeKey = subject == self ? expiry : null };
    }

    /// <summary>
    /// Creates the problem for settings that need a restart. Until then the daemon keeps its startup values, and its peers reach it at its
    /// old address.
    /// </summary>
    private static Problem CreateRestartNeededProblem(string self, IReadOnlyList<string> pendingSettings)
    {
        var clusterWideSettings = pendingSettings.Where(static key => ConfigurationKeys.FindScope(key) == KeyScope.FullRestart).ToList();
        var summary = $"{NameListFormatter.Join(pendingSettings)} in the configuration file of {self} "
            + $"{(pendingSettings.Count == 1 ? "takes" : "take")} effect only after a daemon restart";
        return clusterWideSettings.Count > 0
            ? new Problem(
                ProblemKind.RestartNeeded, self, $"{summary}.",
                $"To apply {NameListFormatter.Join(clusterWideSettings)}, stop membershipd on all nodes, then start it on all nodes. "
                + $"Nodes with different values cannot communicate.")
            : new Problem(
                ProblemKind.RestartNeeded, self, $"{summary}. Until then the daemon keeps its current settings.",
                $"Restart membershipd on {self}. Restart only one node at a time.")
            {
                SuggestedCommand = "systemctl restart membershipd",
                NodeToRunCommandOn = self,
            };
    }

    private static IEnumerable<Problem> DetectConfigurationProblems(ProblemFacts facts)
    {
        var (self, state) = (facts.Self.Name, facts.ConfigurationState);
        if (state.FileError is { } error)
        {
            var location = error.Line > 0 ? string.Create(CultureInfo.InvariantCulture, $" on line {error.Line}") : "";
            var text = $"{error.Path} {ConfidentialText.Mark(error.Text)}".TrimStart();   // It may quote a value.
            yield return new Problem(
                ProblemKind.ConfigurationFileError, self,
                $"The configuration file of {self} has an error{location}, so "
                + $"{(state.StartsFromCopy ? "it cannot be applied" : "its daemon would fail to restart")}: {text.TrimEnd('.')}.",
                $"Fix {error.File} on {self}.")
            { SuggestedCommand = $"mbr config check {error.File}", NodeToRunCommandOn = self };
        }
        else if (ApplyAdvice.ForManualSettings(state.ManualChanges) is { } steps)
            yield return new Problem(
                ProblemKind.ConfigurationNotApplied, self, $"{state.PendingEdit} on {self} has a change that was not applied.",
                $"Undo the edit or, {steps}.");
        else if (state.PendingEdit is not null || state is { HowToApply: ApplyMethod.Apply, IsReloadNeeded: true })
            yield return new Problem(
                ProblemKind.ConfigurationNotApplied, self,
                $"{state.PendingEdit ?? "The configuration file"} on {self} has a change that was not applied.",
                facts.Ring?.Distribution is { Desired.Version: var version }
                    ? $"Apply the change to the cluster, or discard it with `mbr config rollback {version} --overwrite`."
                    : "Apply the change to the cluster, or undo it.")
            { SuggestedCommand = "mbr config apply", NodeToRunCommandOn = self, MergeKey = state.PendingEdit ?? "" };
        else if (facts.Resources?.State is { IsPrimary: true, ConfigurationDigest: not 0 } table
            && state.OnDisk?.HasResourcesOf(table) == false)
            yield return KeeperProblems.CreateSectionMismatchProblem(self, state.HowToApply) with { MergeKey = "" };
        else if (state.IsReloadNeeded)
            yield return new Problem(
                ProblemKind.ConfigurationNotApplied, self,
                $"The configuration file of {self} has changed, but its daemon has not reloaded it.",
                "Make the file identical on all nodes, then reload the configuration.")
            { SuggestedCommand = "mbr config reload", MergeKey = "" };
        if (state.AwaitingRestart.Count > 0 && facts.Ring is { PendingConfigurationReason.IsEmpty: true })
            yield return CreateRestartNeededProblem(self, state.AwaitingRestart) with
            {
                MergeKey = string.Join(' ', state.AwaitingRestart),
            };
    }
}
