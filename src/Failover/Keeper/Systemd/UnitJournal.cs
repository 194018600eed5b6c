using System.Globalization;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Systemd;

/// <summary>Reads the last journal lines of a failed systemd unit, within a fixed time and length.</summary>
/// <param name="since">The start of this run, before which lines are ignored. Null if it is unknown.</param>
/// <param name="openOutput">Opens the pipe for the output of journalctl.</param>
internal sealed class UnitJournal(
    string unit, DateTimeOffset? since, ChildProcesses children, Func<CommandOutputPipe> openOutput, TimeProvider time)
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

    /// <summary>Returns a suffix for the failure's reason, or an empty string if the journal has no lines for this run.</summary>
    public async Task<string> ReadSuffixAsync()
    {
        try
        {
            return await ReadLinesAsync() is { Length: > 0 } lines ? $"; journal: {lines}" : "";
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            return $"; the journal cannot be read: {e.Message}";
        }
    }

    /// <summary>Joins the newest lines that fit into the limit, oldest first.</summary>
    internal static string JoinLastLines(string text)
    {
        var joined = "";
        foreach (var line in text.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .TakeLast(LinesMax).Reverse().Select(ProgramOutput.Quote))
        {
            if (joined.Length + Separator.Length + line.Length > LengthMax) break;
            joined = joined.Length == 0 ? line : line + Separator + joined;
        }

        return joined;
    }

    private async Task<string> ReadLinesAsync()
    {
        var began = time.GetTimestamp();
        using var output = openOutput();
        async Task<string> QueryAsync(IReadOnlyList<string> command) =>
            ReadTimeout - time.GetElapsedTime(began) is { Ticks: > 0 } remaining
                ? await SystemdService.QueryAsync(output, children, command, remaining) ?? ""
                : "";

        async Task<string> ReadAsync(IEnumerable<string> filter) =>
            JoinLastLines(string.Join('\n', Enumerable.Reverse((await QueryAsync(BuildQuery(filter))).Split('\n'))));

        // The journal knows a unit only by its real name, not by an alias. An umbrella unit has no output of its own.
        var properties = UnitProperties.Parse(
            await QueryAsync([SystemdService.SystemctlPath, "show", "--property=Id,ConsistsOf", "--", unit]), 1)[0];
        string[] units =
        [
            properties.GetValueOrDefault("Id", unit),
            .. properties.GetValueOrDefault("ConsistsOf", "").Split(' ', StringSplitOptions.RemoveEmptyEntries),
        ];
        _ = await SystemdService.QueryAsync(output, children, [JournalctlPath, "--sync"], SyncTimeout);
        var own = await ReadAsync(units.Select(static each => $"_SYSTEMD_UNIT={each}"));
        // If the programs printed nothing, only systemd's messages about the unit can explain the failure.
        return own.Length > 0 ? own : await ReadAsync(["--priority=notice", .. units.Select(static each => $"--unit={each}")]);
    }

    /// <summary>Without <c>--reverse</c>, some versions of journalctl return the first lines since the start instead of the last.</summary>
    private List<string> BuildQuery(IEnumerable<string> filter) =>
    [
        JournalctlPath, "--quiet", "--no-pager", "--output=cat", "--reverse", $"--lines={LinesMax}",
        since is { } start
            ? string.Create(CultureInfo.InvariantCulture, $"--since=@{start.ToUnixTimeMilliseconds() / 1000m:F3}")
            : "--boot",
        .. filter,
    ];
}
