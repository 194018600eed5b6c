// A dictionary that is identical in every process. The SDK orders the changes and transfers the state to a new process.
using Membership.Client;
using var stop = new UntilStopped();
var options = new MembershipClientOptions { ConnectFor = Timeout.InfiniteTimeSpan, Warning = Console.Error.WriteLine };
await using var client = MembershipClient.Create(options);   // After a reboot, this program may start before the daemon.
try
{
    Console.WriteLine("waiting for the state");
    await using var cache = await client.ReplicateDictionaryAsync(args.FirstOrDefault("cache"), ValueCodec.Text, null, stop.Token);
    await Task.WhenAll(PrintChangesAsync(cache), RunCommandsAsync(cache));
}
catch (OperationCanceledException)
{
    Console.WriteLine("stopped");
}

async Task PrintChangesAsync(ReplicatedDictionary<string> cache)
{
    await foreach (var _ in cache.WatchAsync(stop.Token))
        Console.WriteLine($"state {string.Join(' ', cache.OrderBy(entry => entry.Key).Select(entry => $"{entry.Key}={entry.Value}"))}");
}

async Task RunCommandsAsync(ReplicatedDictionary<string> cache)
{
    while (await Task.Run(Console.ReadLine).WaitAsync(stop.Token) is { Length: > 0 } line)
    {
        try
        {
            if (line.Split('=', 2) is [var key, var value]) await cache.SetAsync(key, value, stop.Token);
            else await cache.RemoveAsync(line, stop.Token);
        }
        catch (ReplicatedWriteException failure)
        {
            await Console.Error.WriteLineAsync(failure.Message);
        }
    }
}
