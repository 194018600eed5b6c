using System.Diagnostics;

namespace Membership.Bench.Addresses;

/// <summary>One ping of a virtual IP. Times are <see cref="Stopwatch"/> timestamps, and 0 means that there was no reply.</summary>
/// <param name="Address">The zero-based index of the virtual IP.</param>
internal readonly record struct Ping(int Address, long SentAt, long AnsweredAt, ulong Card);

/// <summary>One ARP probe for a virtual IP, with the MAC addresses of the first two machines that replied. 0 means no reply.</summary>
/// <param name="Address">The zero-based index of the virtual IP.</param>
internal readonly record struct Question(int Address, long AskedAt, ulong First, ulong Second);

/// <summary>The results of the pings and ARP probes in a period that ends at <paramref name="until"/>. With several virtual IPs, times refer to the worst one.</summary>
internal sealed class Answers(IReadOnlyList<Ping> pings, IReadOnlyList<Question> questions, int addresses, long until)
{
    /// <summary>How long a reply may be in flight before it counts as lost.</summary>
    private static readonly long Grace = Clock.Ticks(TimeSpan.FromMilliseconds(50));

    /// <summary>Returns the MAC address of the only machine that replied to ARP probes, if it answered nearly all probes for all virtual IPs. Otherwise returns null.</summary>
    public ulong? OnlyOwner()
    {
        const double Nearly = 0.9;
        var asked = questions.Where(question => question.AskedAt < until - Grace).ToArray();
        if (asked.Length == 0 || asked.Any(question => question.Second != 0)) return null;
        var owners = asked.Select(question => question.First).Where(card => card != 0).ToArray();
        return owners.Length >= Nearly * asked.Length && owners.Distinct().Count() == 1 ? owners[0] : null;
    }

    /// <summary>Returns the time until every virtual IP has answered a ping from a machine other than <paramref name="otherThan"/>, or null if one has not answered yet.</summary>
    public TimeSpan? FirstAnswer(long since, ulong otherThan)
    {
        var first = pings.Where(ping => ping.AnsweredAt >= since && ping.Card != otherThan).GroupBy(ping => ping.Address, (_, answered) => answered.Min(ping => ping.AnsweredAt)).ToArray();
        return first.Length < addresses ? null : Stopwatch.GetElapsedTime(since, first.Max());
    }

    /// <summary>Returns the longest gap between the ping replies of any one virtual IP since a timestamp.</summary>
    public TimeSpan LongestSilence(long since) => Enumerable.Range(0, addresses).Max(address => LongestSilence(address, since));

    private TimeSpan LongestSilence(int address, long since)
    {
        var longest = TimeSpan.Zero;
        var previous = since;
        foreach (var at in pings.Where(ping => ping.Address == address).Select(ping => ping.AnsweredAt).Where(at => at >= since).Order().Append(until))
        {
            var silence = Stopwatch.GetElapsedTime(previous, at);
            if (silence > longest) longest = silence;
            previous = at;
        }

        return longest;
    }

    /// <summary>Counts the pings that got no reply.</summary>
    public int Lost() => pings.Count(ping => ping.SentAt < until - Grace && ping.AnsweredAt == 0);

    /// <summary>Returns whether two machines were still replying for the same virtual IP at the end of the period.</summary>
    public bool EndsWithTwoOwners() => questions.Any(question => question.Second != 0 && question.AskedAt > until - 2 * Grace);

    /// <summary>Returns the split-brain time: the sum of the intervals from each ARP probe that two machines answered to the next probe for the same virtual IP.</summary>
    public TimeSpan TwoOwners() => questions.GroupBy(question => question.Address, (_, asked) => TwoOwners([.. asked])).DefaultIfEmpty(TimeSpan.Zero).Max();

    private TimeSpan TwoOwners(Question[] asked)
    {
        var sum = TimeSpan.Zero;
        for (var i = 0; i < asked.Length; i++)
            if (asked[i].Second != 0)
                sum += Stopwatch.GetElapsedTime(asked[i].AskedAt, i + 1 < asked.Length ? asked[i + 1].AskedAt : until);
        return sum;
    }
}
