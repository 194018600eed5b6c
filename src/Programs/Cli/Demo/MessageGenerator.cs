namespace Membership.Cli.Demo;

/// <summary>Generates the demo's message load for one node: small batches of random payloads at a steady average rate.</summary>
internal sealed class MessageGenerator(TimeProvider time, Random random)
{
    /// <summary>The interval between batches.</summary>
    private static readonly TimeSpan BatchInterval = TimeSpan.FromMilliseconds(50);

    private const int PayloadBytesMax = 200;
    private const int BatchMax = 200;
    private double _messagesDue;

    /// <summary>Waits one interval and returns the payloads that are due at <paramref name="rate"/> messages per second.</summary>
    public async Task<IReadOnlyList<byte[]>> NextBatchAsync(double rate, CancellationToken cancellationToken)
    {
        var startedAt = time.GetTimestamp();
        await Task.Delay(BatchInterval, time, cancellationToken);
        _messagesDue = Math.Min(_messagesDue + (rate * time.GetElapsedTime(startedAt).TotalSeconds), BatchMax);
        var payloads = new List<byte[]>();
        for (; _messagesDue >= 1; _messagesDue--)
        {
            var payload = new byte[random.Next(1, PayloadBytesMax + 1)];
            random.NextBytes(payload);
            payloads.Add(payload);
        }

        return payloads;
    }
}
