using System.Runtime.InteropServices;

namespace Membership.Client.Replicas;

/// <summary>The writes for which a replica's <c>Apply</c> threw. Writes are numbered from 0.</summary>
/// <param name="Start">The first write that the report covers. The listed replicas have agreed on the earlier ones.</param>
/// <param name="End">The first write after those that the report covers.</param>
/// <param name="Earlier">A checksum of the earlier writes that threw.</param>
/// <param name="Thrown">The covered writes that threw, in ascending order.</param>
internal readonly record struct ExceptionReport(long Start, long End, long Earlier, long[] Thrown)
{
    public static ExceptionReport Decode(ref ReplicaDecoder source) =>
        new(source.Number(), source.Number(), source.Number(), source.List(static (ref ReplicaDecoder list) => list.Number()));

    public ReplicaEncoder Encode(ReplicaEncoder target) =>
        target.Number(Start).Number(End).Number(Earlier).List(Thrown, static (write, list) => list.Number(write));
}

/// <summary>Which of two replicas must reload, judged by the exceptions of their <c>Apply</c>.</summary>
internal enum Divergence { None, Own, Other }

/// <summary>Remembers for which writes <c>Apply</c> threw, until all listed replicas have reported the same (R9).</summary>
internal sealed class ExceptionLedger(ExceptionReport initial)
{
    private const int ReportedMax = 16 * 1024;
    private const long ChecksumFactor = 1_000_000_007;

    private readonly List<long> _thrown = [.. initial.Thrown];
    private readonly Dictionary<ReplicaId, long> _agreedEnds = [];
    private long _start = initial.Start;
    private long _end = initial.End;
    private long _earlier = initial.Earlier;
    private long _reportedEnd;

    public bool HasNews => _thrown.Count > 0 && _thrown[Math.Min(_thrown.Count, ReportedMax) - 1] >= _reportedEnd;

    /// <summary>Whether <c>Apply</c> has thrown for a write on which the listed replicas have not agreed yet.</summary>
    public bool IsInDoubt => _thrown.Count > 0;

    public void OnApplied(bool hasThrown)
    {
        if (hasThrown) _thrown.Add(_end);
        _end++;
    }

    public ExceptionReport Capture() => new(_start, _end, _earlier, [.. _thrown]);

    public ExceptionReport TakeReport()
    {
        var report = _thrown.Count > ReportedMax ? new(_start, _thrown[ReportedMax], _earlier, [.. _thrown.Take(ReportedMax)]) : Capture();
        _reportedEnd = report.End;
        return report;
    }

    /// <summary>Blames the replica that threw at the first disagreement, because later ones may only be its consequences.</summary>
    public Divergence Compare(ReplicaId sender, ExceptionReport report)
    {
        var (start, end) = (Math.Max(_start, report.Start), Math.Min(_end, report.End));
        if (start > end) return Divergence.None;
        var (own, other) = (ToIndex(_thrown.BinarySearch(start)), ToIndex(Array.BinarySearch(report.Thrown, start)));
        if (Extend(_earlier, CollectionsMarshal.AsSpan(_thrown)[..own]) != Extend(report.Earlier, report.Thrown.AsSpan(0, other)))
            return report.Start < _start ? Divergence.Other : Divergence.Own;
        for (; ; own++, other++)
        {
            long ownNext = own < _thrown.Count ? Math.Min(_thrown[own], end) : end;
            long otherNext = other < report.Thrown.Length ? Math.Min(report.Thrown[other], end) : end;
            if (ownNext != otherNext) return otherNext < ownNext ? Divergence.Other : Divergence.Own;
            if (ownNext == end) break;
        }
        _agreedEnds[sender] = end;
        return Divergence.None;
    }

    public void ForgetAgreed(ReplicaEntry[] listed)
    {
        long agreed = _end;
        foreach (var replica in listed) agreed = Math.Min(agreed, _agreedEnds.GetValueOrDefault(replica.Id));
        if (agreed <= _start) return;
        int count = ToIndex(_thrown.BinarySearch(agreed));
        (_start, _earlier) = (agreed, Extend(_earlier, CollectionsMarshal.AsSpan(_thrown)[..count]));
        _thrown.RemoveRange(0, count);
    }

    private static long Extend(long checksum, ReadOnlySpan<long> thrown)
    {
        foreach (long write in thrown) checksum = (checksum * ChecksumFactor) + write + 1;
        return checksum;
    }

    private static int ToIndex(int found) => found < 0 ? ~found : found;
}
