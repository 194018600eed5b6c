using System.Globalization;

namespace Membership.Import.Corosync;

/// <content>
/// Imports the quorum settings. Conflicting settings, which corosync rejects or resolves silently, are resolved here and reported in a
/// note.
/// </content>
internal sealed partial class CorosyncImport
{
    private const int LastManStandingWindowMinMs = 100;
    private const int LastManStandingWindowMaxMs = 3_600_000;

    private List<(string Key, string Value)> ReadQuorum(List<ImportedNode> nodes)
    {
        if (ConsumeEntry("quorum", "provider") is { } provider && provider.Value != "corosync_votequorum")
            ReportInformation(provider.Line, "quorum.provider: vote-based quorum is always enabled");
        var totalVotes = nodes.Aggregate(0UL, static (all, node) => all + node.Votes);
        var witness = ReadWitness(nodes, totalVotes);
        var hasWitness = witness is not null;
        var tieBreaker = ReadTieBreaker(nodes, hasWitness);
        var isTwoNode = ReadTwoNode(nodes, hasWitness || tieBreaker is not null);
        var isLastManStanding = ReadLastManStanding(hasWitness, isTwoNode, out var window);

        var quorum = new List<(string Key, string Value)>
        {
            ("mode", isTwoNode ? "two-node" : isLastManStanding ? "last-man-standing" : "majority"),
        };
        if (ConsumeEntry("quorum", "wait_for_all") is { } waitForAll)
            quorum.Add(("wait_for_all", ParseNumber(waitForAll, "quorum.wait_for_all", 0, 1, 0) == 1 ? "true" : "false"));
        if (window is not null)
            quorum.Add(("last_man_standing_window", window));
        if (tieBreaker is not null)
            quorum.Add(("tie_breaker", tieBreaker));
        var conflictingFeature = hasWitness ? "the witness" : isTwoNode ? "two_node" : isLastManStanding ? "last_man_standing" : null;
        var downscale = ReadFlag("allow_downscale", conflictingFeature);
        if (downscale)
            quorum.Add(("allow_downscale", "true"));
        if (ReadExpectedVotes(totalVotes, conflictingFeature) is { } expected)
            quorum.Add(("expected_votes", expected.ToString(CultureInfo.InvariantCulture)));
        if (downscale && ConsumeEntry("quorum", "expected_votes_tracking") is { } tracking)
            ReportInformation(
                tracking.Line,
                "quorum.expected_votes_tracking: implied by allow_downscale; removed nodes do not count until they rejoin a partition that "
                + "has quorum");
        else if (!downscale && ReadFlag("expected_votes_tracking", hasWitness ? null : conflictingFeature))
            quorum.Add(("expected_votes_tracking", "true"));
        if (witness is not null)
            quorum.Add(("witness", witness));
        return quorum;
    }

    private bool ReadTwoNode(List<ImportedNode> nodes, bool hasOtherTieBreaker)
    {
        if (ConsumeEntry("quorum", "two_node") is not { } entry || ParseNumber(entry, "quorum.two_node", 0, 1, 0) == 0)
            return false;
        if (hasOtherTieBreaker)
            ReportInformation(
                entry.Line,
                "quorum.two_node: ignored, as in corosync, because auto_tie_breaker or the quorum device resolves an even split");
        else if (nodes.Count != 2)
            ReportInformation(entry.Line, $"quorum.two_node: ignored because there are {nodes.Count} nodes; majority quorum applies");
        else if (nodes[0].Votes != nodes[1].Votes)
            ReportInformation(entry.Line, "quorum.two_node: ignored because the nodes have different votes; majority quorum applies");
        else
            return true;
        return false;
    }

    private bool ReadLastManStanding(bool hasWitness, bool isTwoNode, out string? window)
    {
        var (entry, length) = (ConsumeEntry("quorum", "last_man_standing"), ConsumeEntry("quorum", "last_man_standing_window"));
        var isOn = entry is not null && ParseNumber(entry, "quorum.last_man_standing", 0, 1, 0) == 1;
        window = null;
        if (isOn && (hasWitness || isTwoNode))
        {
            // isOn implies that the entry exists.
            ReportInformation(
                entry!.Line,
                $"quorum.last_man_standing: ignored because {(hasWitness ? "the quorum device" : "two_node")} determines whether the last "
                + $"nodes keep quorum");
            isOn = false;
        }
        if (length is null)
            return isOn;
        var requested = ParseNumber(length, "quorum.last_man_standing_window", 1, int.MaxValue, 10_000);
        if (isOn)
            window = $"{Math.Clamp(requested, LastManStandingWindowMinMs, LastManStandingWindowMaxMs)}ms";
        else
            ReportInformation(length.Line, "quorum.last_man_standing_window: ignored because last_man_standing is off");
        return isOn;
    }

    private bool ReadFlag(string key, string? conflictingFeature)
    {
        if (ConsumeEntry("quorum", key) is not { } entry || ParseNumber(entry, $"quorum.{key}", 0, 1, 0) == 0)
            return false;
        if (conflictingFeature is null)
            return true;
        ReportInformation(entry.Line, $"quorum.{key}: ignored because it conflicts with {conflictingFeature}, which is kept");
        return false;
    }

    private string? ReadTieBreaker(List<ImportedNode> nodes, bool hasWitness)
    {
        var (isOn, entry) = (IsOptionEnabled("quorum", "auto_tie_breaker"), ConsumeEntry("quorum", "auto_tie_breaker_node"));
        if (isOn && !hasWitness)
            return TranslateTieBreaker(nodes, entry, "quorum.auto_tie_breaker_node");
        if (isOn)
            ReportInformation(0, "quorum.auto_tie_breaker: ignored because the quorum device resolves an even split");
        if (entry is not null)
            ReportInformation(entry.Line, "quorum.auto_tie_breaker_node: ignored because auto_tie_breaker is off");
        return null;
    }

    // Translates a tie-breaker value: "lowest", "highest", or node ids in order of preference, which become node names.
    private string TranslateTieBreaker(List<ImportedNode> nodes, CorosyncEntry? entry, string path)
    {
        if (entry is null || entry.Value is "lowest")
            return "lowest";
        if (entry.Value is "highest")
            return "highest";
        var names = new List<string>();
        foreach (var word in entry.Value.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            var node = int.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out var id)
                ? nodes.Find(each => each.Id == id)
                : null;
            if (node is null)
                ReportError(entry.Line, $"{path} is {QuoteValue(entry)}, but must be lowest, highest or a list of node ids from this file");
            else if (!names.Contains($"\"{node.Name}\""))
                names.Add($"\"{node.Name}\"");
        }
        return names.Count > 0 ? $"[{string.Join(", ", names)}]" : "lowest";
    }

    private ulong? ReadExpectedVotes(ulong totalVotes, string? conflictingFeature)
    {
        if (ConsumeEntry("quorum", "expected_votes") is not { } entry)
            return null;
        var expected = (ulong)ParseNumber(entry, "quorum.expected_votes", 1, VotesMax * NodesMax, 1);
        if (expected == totalVotes && conflictingFeature is null)
            return null; // The value equals the default.
        var why = conflictingFeature is not null ? $"ignored because the expected votes are derived from the nodes and {conflictingFeature}"
            : expected < totalVotes
                ? $"{expected} is less than the nodes' {totalVotes} votes, so two partitions could both have quorum (split brain); "
                  + $"the nodes' total is used instead"
            : expected >= totalVotes * 2
                ? $"with {expected} expected votes, even the {totalVotes} votes of all nodes would not be a quorum; "
                  + $"the nodes' total is used instead"
            : null;
        if (why is null)
            return expected;
        ReportInformation(entry.Line, $"quorum.expected_votes: {why}");
        return null;
    }
}
