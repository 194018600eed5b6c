using System.Globalization;
using System.Text.Json;
using Membership.Linux;

namespace Membership.Cli.Report;

/// <summary>Reads the journal of the product's units on this host for a report.</summary>
internal static class JournalReader
{
    public const int EntriesMax = 20_000;

    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(30);

    /// <summary>Returns one line for each entry, oldest first. At a limit, the newest entries are kept.</summary>
    /// <param name="since">A time in a format of journalctl.</param>
    public static async Task<ReportPart> ReadAsync(CliHost host, string since, CancellationToken cancellationToken)
    {
        // env searches the caller's PATH. Without --quiet, journalctl warns of the files that this user cannot read.
        string[] command =
        [
            "/usr/bin/env", "journalctl", "--system", "--no-pager", "--reverse", $"--lines={EntriesMax}", $"--since={since}",
            "--output=json", "--all", "--output-fields=MESSAGE,PRIORITY,_PID,_SYSTEMD_UNIT",
            "--unit=membershipd", "--unit=membership-keeper", "--unit=membership-witness", "--unit=membership-page",
        ];
        var result = await new CapturedProgram(command, TimeLimit)
        {
            Environment = new Dictionary<string, string> { ["PATH"] = host.GetEnvironmentVariable("PATH") ?? CapturedProgram.SystemPath },
            Time = host.Time,
        }.RunAsync(cancellationToken);

        // The last line is empty or unfinished.
        var entries = result.Output.Split('\n').SkipLast(1).Where(static line => line.StartsWith('{'));
        string[] lines = [.. entries.Reverse().Select(FormatEntry)];
        return new(string.Concat(lines), result switch
        {
            { End: ProgramEnd.TimedOut or ProgramEnd.StartTimedOut } => $"journalctl did not finish within {TimeLimit.TotalSeconds} s",
            { LastError.Length: > 0 } => result.LastError,
            _ when result.End == ProgramEnd.OutputTooLong || lines.Length >= EntriesMax => $"only the last {lines.Length} entries fit",
            { ExitCode: not 0 } => $"journalctl exited with code {result.ExitCode}",
            _ when lines.Length == 0 => "the journal has no entries of the cluster's units in this period",
            _ => null,
        });
    }

    private static string FormatEntry(string line)
    {
        var entry = JsonElement.Parse(line);
        var time = DateTime.UnixEpoch.AddMicroseconds(long.Parse(Read("__REALTIME_TIMESTAMP"), CultureInfo.InvariantCulture));
        var isSystemd = Read("_PID") == "1";
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{time:yyyy-MM-dd'T'HH:mm:ss.fff'Z'} {(isSystemd ? "systemd" : Read("_SYSTEMD_UNIT"))}[{Read("_PID")}] <{Read("PRIORITY")}> "
            + $"{(isSystemd ? Read("MESSAGE") : JournalText.Filter(Read("_SYSTEMD_UNIT"), Read("MESSAGE")))}\n");

        // A value with control characters or invalid UTF-8 is an array of bytes.
        string Read(string field) =>
            entry.TryGetProperty(field, out var value) && value.ValueKind == JsonValueKind.String ? $"{value}" : "";
    }
}
