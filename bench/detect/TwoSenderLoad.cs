using Membership.Namespaces;

namespace Membership.Bench.Detect;

/// <summary>Generates background message load through the first and the last of the given nodes.</summary>
internal sealed class TwoSenderLoad(IReadOnlyList<ClusterNode> nodes) : IAsyncDisposable
{
    private readonly RingLoadGenerator _first =
        new(nodes[0], FailureDetectionBenchmark.LoadMessagesPerSecond, FailureDetectionBenchmark.LoadMessageBytes);
    private readonly RingLoadGenerator _last =
        new(nodes[^1], FailureDetectionBenchmark.LoadMessagesPerSecond, FailureDetectionBenchmark.LoadMessageBytes);

    public long SentCount => _first.SentCount + _last.SentCount;

    public long DeliveredCount => _first.DeliveredCount + _last.DeliveredCount;

    public async Task StopAsync()
    {
        await _first.StopAsync();
        await _last.StopAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _first.DisposeAsync();
        await _last.DisposeAsync();
    }
}
