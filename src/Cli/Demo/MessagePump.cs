namespace Membership.Cli.Demo;

/// <summary>Generates the demo's message load for one node: small batches of random payloads at a steady average rate.</summary>
internal sealed class MessagePump(TimeProvider time, Random random)
{
    /// <summary>The interval between batches.</summary>
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(50);

    private const int PayloadBytesMax = 200;
    private const int BatchMax = 200;
    private double _owed;

    /// <summary>Waits one interval and returns the payloads that are due at <paramref name="rate"/> messages per second.</summary>
    public async Task<IReadOnlyList<byte[]>> NextAsync(double rate, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        await Task.Delay(Pace, time, cancellationToken);
        _owed = Math.Min(_owed + (rate * time.GetElapsedTime(began).TotalSeconds), BatchMax);
        var payloads = new List<byte[]>();
        for (; _owed >= 1; _owed--)
        {
            var payload = new byte[random.Next(1, PayloadBytesMax + 1)];
            random.NextBytes(payload);
            payloads.Add(payload);
        }

        return payloads;
    }
}
