using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Membership.Client;

namespace Membership.AspNetCore.Tests.Instances;

/// <summary>Adds up the counters of the groups whose name contains an application's name.</summary>
internal sealed class GroupCounters : IDisposable
{
    private readonly MeterListener _listener = new();
    private readonly ConcurrentDictionary<string, long> _sums = new();

    public GroupCounters(string application)
    {
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument.Meter.Name == ClientTelemetry.Name) listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>((instrument, value, tags, _) =>
        {
            if (tags is not [{ Key: "group", Value: string group }, ..] || !group.Contains(application, StringComparison.Ordinal)) return;
            _sums.AddOrUpdate(
                tags is [_, var second] ? $"{instrument.Name} {second.Value}" : instrument.Name, value, (_, sum) => sum + value);
        });
        _listener.Start();
    }

    /// <param name="counter">The counter's name, followed by a space and the value of its second tag if it has one.</param>
    public long this[string counter] => _sums.GetValueOrDefault(counter);

    public void Dispose() => _listener.Dispose();
}
