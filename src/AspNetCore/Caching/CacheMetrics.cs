using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Membership.Client;

namespace Membership.AspNetCore.Caching;

/// <summary>The metrics of one distributed cache. Its replica reports those of replicated state too.</summary>
internal sealed class CacheMetrics(string name) : IDisposable
{
    private static readonly ConcurrentDictionary<CacheMetrics, CacheState> Loaded = ObserveLoadedCaches();
    private static readonly Counter<long> Reads = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.cache.reads", "{read}", "Reads of a distributed cache, by hit or miss.");
    private static readonly Counter<long> Failures = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.cache.failures", "{call}", "Calls of a distributed cache that threw, by reason.");
    private static readonly Counter<long> Evictions = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.cache.evictions", "{entry}", "Entries that were removed to keep the size limit.");

    private readonly KeyValuePair<string, object?> _tag = new("cache", name);

    public void OnLoaded(CacheState state) => Loaded[this] = state;

    public void OnRead(bool isHit) => Reads.Add(1, _tag, new("result", isHit ? "hit" : "miss"));

    public void OnFailed(MembershipException failure) =>
        Failures.Add(1, _tag, new("reason", ClientTelemetry.FormatReasonLabel(failure.Reason)));

    public void OnEvicted() => Evictions.Add(1, _tag);

    public void Dispose() => Loaded.TryRemove(this, out _);

    private static ConcurrentDictionary<CacheMetrics, CacheState> ObserveLoadedCaches()
    {
        var loaded = new ConcurrentDictionary<CacheMetrics, CacheState>();
        Observe("membership.cache.entries", "{entry}", "Entries of a distributed cache.", static state => state.Count);
        Observe("membership.cache.size", "By", "Size of a distributed cache, as its limit counts it.", static state => state.Size);
        return loaded;

        void Observe(string instrument, string unit, string description, Func<CacheState, long> measure) =>
            ClientTelemetry.Meter.CreateObservableGauge(
                instrument, () => loaded.Select(each => new Measurement<long>(measure(each.Value), each.Key._tag)), unit, description);
    }
}
