using System.Globalization;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Text;

namespace Membership.Keeper.Systemd;

/// <summary>Reads the last journal lines of a systemd unit, within a fixed time and length.</summary>
/// <param name="since">The start of this run, before which lines are ignored. Null if it is unknown.</param>
/// <param name="openOutput">Opens a pipe for the output of journalctl. The argument is a word that names its purpose.</param>
internal sealed class UnitJournal(
    string unit, DateTimeOffset? since, ChildProcesses children, Func<string, CommandOutputPipe> openOutput, TimeProvider time)
{
    private const string JournalctlPath = "/usr/bin/journalctl";
    private const string Separator = " | ";
    private const int LinesMax = 5;

    /// <summary>The limit for all lines together. It leaves room for the rest of the reason.</summary>
    private const int LengthMax = 600;

    /// <summary>The time limit for all queries together. The restart or failover waits for them.</summary>
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(1);

    /// <summary>A sync first processes pending lines and then waits for the disk, which is of no interest here.</summary>
    private static readonly TimeSpan SyncTimeout = TimeSpan.FromMilliseconds(200);

    private string[] UnitsQuery => [SystemdService.SystemctlPath, "show", "--property=Id,ConsistsOf", "--", unit];

    /// <summary>Returns a suffix for the failure's reason, or an empty string if the journal has no lines for this run.</summary>
    public async Task<string> ReadSuffixAsync()
    {
        try
        {
            return await ReadLinesAsync() is { Length: > 0 } lines ? $"; journal: {ConfidentialText.Mark(lines)}" : "";
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            return $"; the journal cannot be read: {e.Message}";
        }
    }

    /// <inheritdoc cref="Resources.IHasJournal.ReadJournalAsync"/>
    public async Task<string> ReadRecentAsync(DateTimeOffset? until)
    {
        using var output = openOutput("recent");
        async Task<string> QueryAsync(IReadOnlyList<string> command) =>
            await SystemdService.QueryAsync(output, children, command, ReadTimeout)
            ?? throw new ResourceException($"{command[0]} failed, or did not finish within {ReadTimeout.TotalSeconds} s");

        List<string> filter = ["--output=json", "--output-fields=MESSAGE", "--all"];
        if (until is { } end) filter.Add($"--until={FormatTime(end.AddMilliseconds(1))}");
        filter.AddRange(ParseUnits(await QueryAsync(UnitsQuery)).Select(static each => $"--unit={each}"));
        return JournalEntries.JoinMessages(await QueryAsync(BuildQuery(KeeperEvent.Output.LinesMax, filter)));
    }

    /// <summary>Joins the newest lines that fit into the limit, oldest first.</summary>
    internal static string JoinLastLines(string text)
    {
        var joined = "";
        foreach (var line in text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .TakeLast(LinesMax).Reverse().Select(ProgramOutput.Sanitize))
        {
            if (joined.Length + Separator.Length + line.Length > LengthMax) break;
            joined = joined.Length == 0 ? line : line + Separator + joined;
        }

        return joined;
    }

    private async Task<string> ReadLinesAsync()
    {
        var began = time.GetTimestamp();
        using var output = openOutput("journal");
        async Task<string> QueryAsync(IReadOnlyList<string> command) =>
            ReadTimeout - time.GetElapsedTime(began) is { Ticks: > 0 } remaining
                ? await SystemdService.QueryAsync(output, children, command, remaining) ?? ""
                : "";

        async Task<string> ReadAsync(IEnumerable<string> filter) =>
            JoinLastLines(string.Join('\n', Enumerable.Reverse(
                (await QueryAsync(BuildQuery(LinesMax, ["--output=cat", .. filter]))).Split('\n'))));

        var units = ParseUnits(await QueryAsync(UnitsQuery));
        _ = await SystemdService.QueryAsync(output, children, [JournalctlPath, "--sync"], SyncTimeout);
        var own = await ReadAsync(units.Select(static each => $"_SYSTEMD_UNIT={each}"));
        // If the programs printed nothing, only systemd's messages about the unit can explain the failure.
        return own.Length > 0 ? own : await ReadAsync(["--priority=notice", .. units.Select(static each => $"--unit={each}")]);
    }

    /// <summary>The journal knows a unit only by its real name, not by an alias. An umbrella unit has no output of its own.</summary>
    private string[] ParseUnits(string text)
    {
        var properties = UnitProperties.Parse(text, 1)[0];
        return
        [
            properties.GetValueOrDefault("Id", unit),
            .. properties.GetValueOrDefault("ConsistsOf", "").Split(' ', StringSplitOptions.RemoveEmptyEntries),
        ];
    }

    /// <summary>Without <c>--reverse</c>, some versions of journalctl return the first lines since the start instead of the last.</summary>
    private List<string> BuildQuery(int entries, IEnumerable<string> filter) =>
    [
        JournalctlPath, "--quiet", "--no-pager", "--reverse", $"--lines={entries}",
        since is { } start ? $"--since={FormatTime(start)}" : "--boot",
        .. filter,
    ];

    private static string FormatTime(DateTimeOffset at) =>
        string.Create(CultureInfo.InvariantCulture, $"@{at.ToUnixTimeMilliseconds() / 1000m:F3}");
}
