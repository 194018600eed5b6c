using Membership.Daemon.Timeline;
using Membership.V1;

namespace Membership.Daemon.History;

/// <summary>Answers questions about the stored history. It reads from the end, and stops as soon as it has the answer.</summary>
internal static class HistoryQuery
{
    private const int EventsPerResponseMax = 10_000;
    private const int DefaultEventCount = 200;

    /// <summary>The number of failures from which a series is folded.</summary>
    private const int FoldedFailuresMin = 3;

    /// <summary>Returns one page of the events that match a request.</summary>
    public static GetHistoryResponse ReadEvents(StoredLines stored, GetHistoryRequest request, DateTimeOffset now)
    {
        var (transitions, lines) = (new TransitionFilter(request, now), stored.ReadBackwards());
        if (request.Before.Length > 0)
        {
            if (stored.Locate(request.Before) is not { } place) return new GetHistoryResponse();

            // The transitions at the top of this page end on the previous one.
            foreach (var later in stored.ReadBackTo(place).Select(static line => line.ReadHeader()).OfType<EntryHeader>())
                transitions.Admit(later);
            lines = stored.ReadBackwards(place).Skip(1);
        }

        var (last, older) = (request.Last == 0 ? DefaultEventCount : Math.Min(request.Last, EventsPerResponseMax), "");
        List<HistoryEvent> found = [];
        HashSet<string> folded = [];
        foreach (var line in lines)
        {
            var loopKey = request.FoldCrashLoops ? line.FindLoopKey() : null;
            if ((loopKey is not null && folded.Contains(loopKey)) || line.ReadHeader() is not { } header) continue;
            if (IsEverythingBefore(line, header, request.FromUnixMs)) break;
            if (found.Count == last)
            {
                older = found[^1].Position;
                break;
            }

            if (!transitions.Admit(header) || !Matches(header, request) || line.Parse() is not { } entry) continue;
            var listed = entry.ToProto();
            if (request.OnlyFaults && !listed.IsFault) continue;
            listed.Position = StoredLines.FormatPosition(line, header.At);
            found.Add(listed);
            if (loopKey is null || entry.Loop is not { Count: >= FoldedFailuresMin } loop) continue;
            folded.Add(loopKey);
            if (entry.Kind == HistoryEntry.FailureKind)
                (listed.RepeatCount, listed.FirstUnixMs) = ((uint)loop.Count, loop.Since.ToUnixTimeMilliseconds());
        }

        found.Reverse();
        return new GetHistoryResponse { Events = { found.OrderBy(static each => each.UnixMs) }, Older = older };
    }

    /// <summary>Returns the state just after the event at a position.</summary>
    public static GetStateAtResponse ReadState(StoredLines stored, string position)
    {
        var changes = new Stack<PictureChange>();
        foreach (var line in stored.Locate(position) is { } place ? stored.ReadBackwards(place) : [])
        {
            if (line.Parse()?.Change is not { } change) break;
            changes.Push(change);
            if (change.Whole) return ToProto(PictureChange.Apply(changes));
        }

        return new GetStateAtResponse();
    }

    private static bool Matches(EntryHeader header, GetHistoryRequest request) =>
        header.At.ToUnixTimeMilliseconds() is var at && at >= request.FromUnixMs && (request.ToUnixMs == 0 || at <= request.ToUnixMs)
        && (request.About.Length == 0 || header.About.Contains(request.About))
        && (request.Kinds.Count == 0 || request.Kinds.Contains(header.Kind));

    /// <summary>Returns true if neither this line nor an older one can be from that time on, even if the clock was ever set back.</summary>
    private static bool IsEverythingBefore(StoredLine line, EntryHeader header, long unixMs) =>
        header.At.ToUnixTimeMilliseconds() < unixMs && line.HasChange
        && line.Parse() is { } entry && (entry.Follows ?? entry.At).ToUnixTimeMilliseconds() < unixMs;

    private static GetStateAtResponse ToProto(ClusterPicture picture) => picture.Members.Count == 0 ? new() : new()
    {
        IsKnown = true,
        IsQuorate = picture.IsQuorate,
        Members = { picture.Members },
        Absent = { picture.Absent },
        Standby = { picture.Standby },
        Resources =
        {
            picture.Resources.OrderBy(static each => each.Key, StringComparer.Ordinal).Select(static each =>
                new PastResource { Name = each.Key, State = each.Value.State, Owner = each.Value.Owner ?? "", IsDown = each.Value.IsDown }),
        },
    };
}
