namespace Membership.Bench.AspNet;

/// <summary>One row of the results. <see cref="Instance"/> describes the commands.</summary>
internal sealed record Measurement(string Name, string Title, Func<Farm, Task<double>> RunAsync)
{
    public static Measurement[] All { get; } =
    [
        new("read", "A cache read, µs", static farm => farm.First.AskAsync("read")),
        new("mixed", "Operations/s with 95 % reads", static async farm => (await farm.AskAllAsync("mixed")).Sum()),
        new("write", "A lone cache write, µs", static farm => farm.First.AskAsync("write")),
        new("broadcasts", "Broadcasts/s", MeasureBroadcastsAsync),
        new("latency", "Broadcast latency with one sender, µs", MeasureLatencyAsync),
    ];

    public static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return sorted[sorted.Count / 2];
    }

    // The time ends when the last instance has delivered the last message.
    private static async Task<double> MeasureBroadcastsAsync(Farm farm)
    {
        double began = Instance.NowMicroseconds;
        double sent = (await farm.AskAllAsync("flood")).Sum();
        await farm.AskAllAsync($"await {sent}");
        return sent * 1e6 / (Instance.NowMicroseconds - began);
    }

    // The sender's own client is left out, because it tells nothing about the other instances.
    private static async Task<double> MeasureLatencyAsync(Farm farm)
    {
        double sent = await farm.First.AskAsync("trickle");
        return Median((await farm.AskAllAsync($"await {sent}")).Skip(1));
    }
}
