using Membership.KeeperContract;

namespace Membership.Keeper.Routers;

/// <summary>Collects one router's mismatches and dropped packets as warnings for the operator. Performs no I/O.</summary>
internal sealed class RouterFindings
{
    private static readonly TimeSpan DropReportTime = TimeSpan.FromMinutes(1);
    private static readonly string[] ErrorTexts = ["truncated", "with a wrong TTL", "with a wrong checksum", "of an unknown type"];

    private readonly long[] _errors = new long[ErrorTexts.Length];
    private long _mismatched;
    private long _overflowed;
    private TimeSpan _dropsUntil;
    private (string Text, TimeSpan Until) _mismatch = ("", default);
    private (TimeSpan Since, TimeSpan Until) _rivalry;

    /// <summary>Why this node cannot listen, or null.</summary>
    public string? ListenError { get; set; }

    /// <summary>Why the last advertisement was not sent, or null.</summary>
    public string? SendError { get; set; }

    public void OnMalformed(TimeSpan now, AdvertisementError error)
    {
        _errors[(int)error]++;
        _dropsUntil = now + DropReportTime;
    }

    public void OnOverflow(TimeSpan now, long packets)
    {
        _overflowed += packets;
        if (packets > 0) _dropsUntil = now + DropReportTime;
    }

    public void OnMismatch(TimeSpan now, Advertisement other, string difference)
    {
        _mismatched++;
        _mismatch = ($"the router {other.Source} {difference}", now + GetLifetime(other));
    }

    /// <summary>Records a router that advertises although this node is the master. It should stop at this node's next packet.</summary>
    public void OnRival(TimeSpan now, Advertisement other, VirtualRouterSpec own)
    {
        _rivalry = (now < _rivalry.Until ? _rivalry.Since : now, now + TimeSpan.FromMilliseconds(1.5 * other.IntervalMs));
        if ((now - _rivalry.Since).TotalMilliseconds < 1.5 * own.IntervalMs) return;
        var (theirs, ours) =
            (RouterIdentity.DescribePriority(own.Protocol, other.Priority), RouterIdentity.DescribePriority(own.Protocol, own.Priority));
        OnMismatch(now, other, other.Priority == own.Priority
            ? $"is also the master and has the cluster's {ours}, which no other router may use"
            : $"stays the master with {theirs}, although the cluster has {ours}; check its firewall and its log");
    }

    public IEnumerable<ScanWarning> List(TimeSpan now, string name)
    {
        if (now < _mismatch.Until) yield return new ScanWarning(name, "router-mismatch", _mismatch.Text, "");
        if ((ListenError ?? SendError ?? (now < _dropsUntil ? DescribeDrops() : null)) is { } text)
            yield return new ScanWarning(name, "router-packets", text, "");
    }

    private static TimeSpan GetLifetime(Advertisement other) => TimeSpan.FromMilliseconds(Math.Clamp(3 * other.IntervalMs, 3000, 60_000));

    private string DescribeDrops()
    {
        (long Count, string Text)[] drops = [.. _errors.Zip(ErrorTexts), (_mismatched, "with other settings"), (_overflowed, "in a flood")];
        var counts = drops.Where(each => each.Count > 0).Select(each => $"{each.Count} {each.Text}");
        return $"advertisements were dropped: {string.Join(", ", counts)}";
    }
}
