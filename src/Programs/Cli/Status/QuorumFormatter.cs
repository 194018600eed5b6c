using System.Globalization;
using Membership.Cli.Problems;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Status;

/// <summary>Formats a quorum state as a screen or a single line.</summary>
internal static class QuorumFormatter
{
    /// <summary>Formats a quorum state as one line, such as <c>QUORATE 3/3 votes (need 2): reason</c>.</summary>
    public static string FormatLine(Quorum quorum) =>
        $"{(quorum.Quorate ? "QUORATE" : "NOT QUORATE")} {quorum.Votes}/{quorum.VotesExpected} votes (need {quorum.VotesNeeded}): "
        + $"{quorum.Reason}";

    /// <summary>
    /// Describes the exclusive period, in which this partition has quorum and no node outside it can act (invariant I31).
    /// </summary>
    /// <param name="quorum">The quorum state.</param>
    /// <param name="remaining">The time until the period ends, or zero if it has expired.</param>
    /// <param name="beginsIn">The time until the period begins, or zero if it has begun.</param>
    public static string DescribeExclusivity(Quorum quorum, TimeSpan remaining, TimeSpan beginsIn) =>
        !quorum.Quorate ? "not exclusive: there is no quorum"
        : quorum.QuorateUntilNs == 0
            ? "never exclusive: another partition may also be quorate (a single node in two-node mode), "
              + "or this daemon does not report lease times"
        : remaining == TimeSpan.Zero ? "not exclusive: this daemon's lease has expired, so the other nodes may have continued without it"
        : beginsIn > TimeSpan.Zero
            ? $"not exclusive for another {FormatDuration(beginsIn)}: members of an earlier view may still hold a lease"
        : $"exclusive: no node outside this view can act for another {FormatDuration(remaining)}, renewed while the ring is running";

    /// <summary>Draws the quorum state, its reason, and each node's votes and presence.</summary>
    public static Screen Draw(ExclusiveTime time, Terminal terminal)
    {
        var quorum = time.Quorum;
        var symbols = TerminalSymbols.ForTerminal(terminal);
        var screen = new Screen(terminal);
        var view = quorum.View is { } current ? $"   view {current.Number} ({current.Id})" : "   no view yet";
        screen.AddTruncatedLine(
            [
                new StyledSpan(
                    quorum.Quorate ? $" {symbols.Dot} QUORATE" : $" {symbols.Cross} NOT QUORATE",
                    quorum.Quorate ? TextStyle.Good : TextStyle.Bad),
            ],
            [new StyledSpan($"   {quorum.Votes}/{quorum.VotesExpected} votes (need {quorum.VotesNeeded})")],
            [new StyledSpan($"   mode {quorum.Mode}")],
            [new StyledSpan(view)],
            [new StyledSpan($"   epoch {quorum.Epoch}")]);
        if (quorum.Reason.Length > 0)
            screen.AddLine(new StyledSpan($" {symbols.Bar} {quorum.Reason}"));
        if (quorum.QuorateUntilNs != 0 || (quorum.Quorate && quorum.Flags.Contains("two-node")))
            screen.AddLine(new StyledSpan($" {symbols.Bar} {DescribeExclusivity(quorum, time.Left, time.BeginsIn)}"));
        if (quorum.Synchronizing)
            screen.AddLine(new StyledSpan($" {symbols.Bar} still waiting for the quorum reports of this view's members."));
        if (quorum.Flags.Count > 0)
            screen.AddLine(new StyledSpan($" {symbols.Bar} active flags: {string.Join(", ", quorum.Flags)}"));
        if (quorum.Witness is { } witness)
            screen.AddLine(
                new StyledSpan($" {symbols.Bar} {DescribeWitness(witness)}", witness.Granted ? TextStyle.Normal : TextStyle.Warning));
        if (quorum.Outlook is { } outlook) OutlookFormatter.AddTo(screen, outlook, " ");
        else if (!quorum.Quorate) screen.AddLine(new StyledSpan($" {symbols.Corner} next: mbr status {symbols.Separator} mbr link matrix"));
        screen.AddLine();

        var table = new Table("NODE", "ID", "VOTES", "PRESENT");
        foreach (var member in quorum.Members)
            table.AddRow(
                new StyledSpan(member.Name),
                new StyledSpan(member.Node.ToString(CultureInfo.InvariantCulture)),
                new StyledSpan(member.Votes.ToString(CultureInfo.InvariantCulture)),
                member.Present ? new StyledSpan("yes", TextStyle.Good) : new StyledSpan("no", TextStyle.Bad));
        table.WriteTo(screen);
        return screen;
    }

    private static string FormatDuration(TimeSpan time) => DurationAndSizeText.FormatAge((long)time.TotalMilliseconds);

    private static string DescribeWitness(WitnessState witness)
    {
        var state = !witness.Connected ? "not connected"
            : witness.Granted ? $"granted for {DurationAndSizeText.FormatAge(witness.LeaseMs)}"
            : "not granted";
        var reason = witness.Reason.Length > 0 ? $": {witness.Reason}" : "";
        return $"witness {witness.Address} ({witness.Algorithm}, {witness.Votes} {(witness.Votes == 1 ? "vote" : "votes")}) "
            + $"{state}{reason}";
    }
}
