using System.Diagnostics;

namespace Membership.Bench.Addresses;

/// <summary>One ping of a virtual IP. Times are <see cref="Stopwatch"/> timestamps, and 0 means that there was no reply.</summary>
/// <param name="Address">The zero-based index of the virtual IP.</param>
internal readonly record struct PingRecord(int Address, long SentAt, long AnsweredAt, ulong ResponderMac);

/// <summary>One ARP probe for a virtual IP, with the MAC addresses of the first two machines that replied. 0 means no reply.</summary>
/// <param name="Address">The zero-based index of the virtual IP.</param>
internal readonly record struct ArpProbe(int Address, long SentAt, ulong FirstResponder, ulong SecondResponder);

/// <summary>
/// The results of the pings and ARP probes in a period that ends at <paramref name="until"/>. With several virtual IPs, times refer to the
/// worst one.
/// </summary>
internal sealed class VirtualIpProbeResults(IReadOnlyList<PingRecord> pings, IReadOnlyList<ArpProbe> probes, int addresses, long until)
{
    /// <summary>How long a reply may be in flight before it counts as lost.</summary>
    private static readonly long ReplyGraceTicks = StopwatchTicks.FromTimeSpan(TimeSpan.FromMilliseconds(50));

    /// <summary>
    /// Returns the MAC address of the only machine that replied to ARP probes, if it answered nearly all probes for all virtual IPs.
    /// Otherwise returns null.
    /// </summary>
    public ulong? FindSoleOwner()
    {
        const double MinimumReplyRatio = 0.9;
        var sent = probes.Where(probe => probe.SentAt < until - ReplyGraceTicks).ToArray();
        if (sent.Length == 0 || sent.Any(probe => probe.SecondResponder != 0)) return null;
        var owners = sent.Select(probe => probe.FirstResponder).Where(mac => mac != 0).ToArray();
        return owners.Length >= MinimumReplyRatio * sent.Length && owners.Distinct().Count() == 1 ? owners[0] : null;
    }

    /// <summary>
    /// Returns the time until every virtual IP has answered a ping from a machine other than <paramref name="previousOwnerMac"/>, or null
    /// if one has not answered yet.
    /// </summary>
    public TimeSpan? GetFailoverTime(long since, ulong previousOwnerMac)
    {
        var first = pings.Where(ping => ping.AnsweredAt >= since && ping.ResponderMac != previousOwnerMac)
            .GroupBy(ping => ping.Address, (_, answered) => answered.Min(ping => ping.AnsweredAt))
            .ToArray();
        return first.Length < addresses ? null : Stopwatch.GetElapsedTime(since, first.Max());
    }

    /// <summary>Returns the longest gap between the ping replies of any one virtual IP since a timestamp.</summary>
    public TimeSpan GetLongestDowntime(long since) => Enumerable.Range(0, addresses).Max(address => GetLongestDowntime(address, since));

    private TimeSpan GetLongestDowntime(int address, long since)
    {
        var longest = TimeSpan.Zero;
        var previous = since;
        foreach (var at in pings.Where(ping => ping.Address == address)
            .Select(ping => ping.AnsweredAt)
            .Where(at => at >= since)
            .Order()
            .Append(until))
        {
            var downtime = Stopwatch.GetElapsedTime(previous, at);
            if (downtime > longest) longest = downtime;
            previous = at;
        }

        return longest;
    }

    /// <summary>Counts the pings that got no reply.</summary>
    public int CountLostPings() => pings.Count(ping => ping.SentAt < until - ReplyGraceTicks && ping.AnsweredAt == 0);

    /// <summary>Returns whether two machines were still replying for the same virtual IP at the end of the period.</summary>
    public bool EndsInSplitBrain() => probes.Any(probe => probe.SecondResponder != 0 && probe.SentAt > until - 2 * ReplyGraceTicks);

    /// <summary>
    /// Returns the split-brain time: the sum of the intervals from each ARP probe that two machines answered to the next probe for the same
    /// virtual IP.
    /// </summary>
    public TimeSpan GetSplitBrainTime() =>
        probes.GroupBy(probe => probe.Address, (_, sent) => GetSplitBrainTime([.. sent])).DefaultIfEmpty(TimeSpan.Zero).Max();

    private TimeSpan GetSplitBrainTime(ArpProbe[] sent)
    {
        var sum = TimeSpan.Zero;
        for (var i = 0; i < sent.Length; i++)
            if (sent[i].SecondResponder != 0)
                sum += Stopwatch.GetElapsedTime(sent[i].SentAt, i + 1 < sent.Length ? sent[i + 1].SentAt : until);
        return sum;
    }
}
