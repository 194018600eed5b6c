using System.Globalization;
using Membership.Daemon.Access;
using Membership.Daemon.Configuration;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Detects problems on this host: disk, certificates, configuration file and CPU scheduling. Each node reports its own.</summary>
internal static class MachineProblems
{
    /// <summary>How long a past incident is still reported as a problem.</summary>
    private static readonly TimeSpan Recently = TimeSpan.FromMinutes(1);

    /// <summary>The remaining certificate lifetime at which the note becomes a warning.</summary>
    private static readonly TimeSpan EndsSoon = TimeSpan.FromDays(3);

    /// <summary>The free space in the state directory, in bytes, below which the disk is reported as almost full.</summary>
    public const long StateFreeBytesMin = 16 * 1024 * 1024;

    /// <summary>The free space, in bytes, that the daemon needs to write its state files.</summary>
    public const long StateBytesNeeded = 256 * 1024;

    /// <summary>Returns the problems of this host, all marked as observed locally.</summary>
    public static IEnumerable<Problem> Of(ProblemFacts facts) => All(facts).Select(static problem => problem with { IsOwn = true });

    private static IEnumerable<Problem> All(ProblemFacts facts)
    {
        var self = facts.Self.Name;
        var process = facts.Process;
        if (process.StateFreeBytes is < StateFreeBytesMin and var free)
        {
            var room = $"Free up space on the file system of {facts.Machine.StateDirectory} on {self}";
            yield return free < StateBytesNeeded
                ? new Problem(ProblemKind.DiskFull, self, $"The disk of {self} is full or read-only. {self} cannot write its state and will stop at the next cluster change.", $"{room}. If it has free space, it is out of inodes or became read-only after an error.")
                : new Problem(ProblemKind.DiskLow, self, string.Create(CultureInfo.InvariantCulture, $"The disk of {self} is almost full: {free / 1024 / 1024} MiB are free in the state directory. {self} will stop if it cannot write there."), $"{room}.");
        }

        if (process.StateFreeBytes is null)
            yield return new Problem(ProblemKind.DiskFailing, self, $"The free space in the state directory of {self} cannot be determined.", $"Check {facts.Machine.StateDirectory} on {self}.");
        if (process.Clients.SinceDiskError < Recently)
            yield return new Problem(ProblemKind.DiskFailing, self, $"{self} failed to write to its state directory within the last minute. It will stop if the errors continue.", $"Check the disk that holds {facts.Machine.StateDirectory} on {self} with df and dmesg.");
        if (process.CertificateLeft is { } left && Certificate(self, self, "for remote clients", left) is { } certificate) yield return certificate;
        if (facts.Machine.WitnessCertificateLeft is { } witnessLeft && Certificate(self, $"{self}-witness", "for the witness", witnessLeft) is { } forWitness) yield return forWitness;
        foreach (var problem in File(facts)) yield return problem;
        if (facts.Ring?.SinceStall < Recently)
            yield return new Problem(ProblemKind.Stalls, self, $"The daemon on {self} stalled within the last minute because it got no CPU time.", $"Check for high load, swapping or a paused virtual machine on {self}.");
        if (process.Clients.Now.SinceCut < Recently)
            yield return new Problem(ProblemKind.ClientSlow, self, $"A client of {self} was disconnected within the last minute because it stopped reading.", $"Find the client in the log of {self} (event 6018).");
        if (facts.AllowsFaults)
            yield return new Problem(ProblemKind.FaultInjection, self, $"The daemon on {self} was started with --allow-fault-injection.", "In production, restart it without this flag.");
    }

    private static Problem? Certificate(string self, string about, string what, TimeSpan left)
    {
        if (left > ClientAccess.EndingWithin) return null;
        var when = left <= TimeSpan.Zero ? "has expired" : left < TimeSpan.FromDays(1) ? "expires within a day" : string.Create(CultureInfo.InvariantCulture, $"expires in {(int)left.TotalDays} {((int)left.TotalDays == 1 ? "day" : "days")}");
        return new Problem(ProblemKind.Certificate, about, left <= EndsSoon ? ProblemLevel.Warning : ProblemLevel.Note, $"The certificate of {self} {what} {when}.", $"Issue a new certificate on the host that has your CA (mbr ca issue {self}) and install it on {self}.");
    }

    /// <summary>Creates the problem for settings that need a restart. Until then the daemon keeps its startup values, and its peers reach it at its old address.</summary>
    private static Problem RestartNeeded(string self, IReadOnlyList<string> waiting)
    {
        var ofAll = waiting.Where(RestartScope.IsOfAll).ToList();
        var what = $"{Names.Of(waiting)} in the configuration file of {self} {(waiting.Count == 1 ? "takes" : "take")} effect only after a daemon restart";
        return ofAll.Count > 0
            ? new Problem(ProblemKind.RestartNeeded, self, $"{what}.", $"To apply {Names.Of(ofAll)}, stop membershipd on all nodes, then start it on all nodes. Nodes with different values cannot communicate.")
            : new Problem(ProblemKind.RestartNeeded, self, $"{what}. Until then the daemon keeps its current settings.", $"Restart membershipd on {self}. Restart only one node at a time.") { Command = "systemctl restart membershipd", On = self };
    }

    private static IEnumerable<Problem> File(ProblemFacts facts)
    {
        var self = facts.Self.Name;
        if (facts.Machine.Mistake is { } mistake)
        {
            var place = mistake.Line > 0 ? string.Create(CultureInfo.InvariantCulture, $" on line {mistake.Line}") : "";
            var text = mistake.Path.Length > 0 ? $"{mistake.Path} {mistake.Text}" : mistake.Text;
            yield return new Problem(ProblemKind.FileMistake, self, $"The configuration file of {self} has an error{place}, so its daemon would fail to restart: {text.TrimEnd('.')}.", $"Fix {mistake.File} on {self}.") { Command = $"mbr config check {mistake.File}", On = self };
        }
        else if (facts.Resources?.State is { IsPrimary: true, Section: not 0 and var section } && facts.Machine.Section is { } written && written != section) yield return KeeperProblems.SectionDiffers(self);
        else if (facts.IsFileUnread)
            yield return new Problem(ProblemKind.Configuration, self, $"The configuration file of {self} has changed, but its daemon has not reloaded it.", "Make the file identical on all nodes, then reload the configuration.") { Command = "mbr config reload" };
        if (facts.WaitsForRestart.Count > 0 && facts.Ring?.ConfigurationWaits.Length == 0) yield return RestartNeeded(self, facts.WaitsForRestart);
    }
}
