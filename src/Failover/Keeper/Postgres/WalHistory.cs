using System.Globalization;

namespace Membership.Keeper.Postgres;

/// <summary>The part of a WAL that one primary has written.</summary>
/// <param name="Origin">Tells apart two timelines with the same number. Empty for the first one, and without a history file.</param>
/// <param name="MayEndEarly">It was ended by the promotion of a copy that had restarted, and so may have lost WAL.</param>
internal sealed record Timeline(uint Id, string Origin, ulong End, bool MayEndEarly = false);

/// <summary>The timelines of a copy's WAL, oldest first.</summary>
/// <param name="Database">PostgreSQL's system identifier.</param>
internal sealed record WalHistory(ulong Database, IReadOnlyList<Timeline> Timelines)
{
    private const string NoteStart = "# membership-keeper: promotion ";

    public Timeline Last => Timelines[^1];

    /// <summary>Returns the comment that precedes a promotion in the history file, if the copy's WAL may have lost its end.</summary>
    /// <remarks>Its last words make a keeper of 0.3.0 keep a copy that has more WAL.</remarks>
    public static string CreateNote() => string.Create(
        CultureInfo.InvariantCulture,
        $"{NoteStart}{CopyMarker.CreateIdentity():x}, which may lack the last records, acknowledged or not, of the former primary");

    /// <param name="lines">The history file of the last timeline.</param>
    public static WalHistory Parse(ulong database, IEnumerable<string> lines, uint timeline, ulong end)
    {
        List<Timeline> timelines = [];
        var (origin, note) = ("", "");
        foreach (var line in lines)
        {
            if (line.StartsWith(NoteStart, StringComparison.Ordinal)) note = line;
            if (line.Split('\t') is not [var id, var position, ..] || LogPositions.Parse(id) is not (> 0 and var number)) continue;
            timelines.Add(new((uint)number, origin, LogPositions.ParseLsn(position), MayEndEarly: note.Length > 0));
            (origin, note) = (position + note, "");
        }

        return new(database, [.. timelines, new(timeline, origin, end)]);
    }

    public WalHistory EndingAt(ulong end) => new(Database, [.. Timelines.SkipLast(1), Last with { End = end }]);

    /// <summary>Returns the last timeline that both histories have, as each of them knows it, or null.</summary>
    public (Timeline Own, Timeline Other)? FindCommon(WalHistory other) => (
        from own in Timelines
        join each in other.Timelines on own.Id equals each.Id
        where Database == other.Database && (own.Origin == each.Origin || own.Origin.Length == 0 || each.Origin.Length == 0)
        select ((Timeline, Timeline)?)(own, each)).LastOrDefault();

    /// <summary>Returns the name of the segment with a position. The segment in which a timeline ends belongs to the next one.</summary>
    public string GetSegment(ulong position, ulong segmentBytes) => LogPositions.GetSegment(
        Timelines.FirstOrDefault(each => each.End / segmentBytes > position / segmentBytes, Last).Id, position, segmentBytes);
}
