// Each process caches values from a shared store. A writer sends the changed key to a group, and every member evicts it.
using System.Text;
using Membership.Client;

if (args is not [var store] || !Directory.Exists(store))
{
    await Console.Error.WriteLineAsync("usage: CacheInvalidation DIRECTORY    (an existing directory, which stands in for a database)");
    return 64;
}

using var stop = new UntilStopped();
using var cache = new InvalidatedCache();
await using var client = MembershipClient.Create();
await using var group = await client.JoinAsync("invalidations", cancellationToken: stop.Token);
try
{
    // End with either loop: without the updates, the cache would serve stale values.
    await await Task.WhenAny(ApplyUpdatesAsync(), Task.Run(RunCommandsAsync));
}
catch (OperationCanceledException)
{
    Console.WriteLine("stopped");
}
return 0;

async Task ApplyUpdatesAsync()
{
    await foreach (var update in group.ReadAllAsync(stop.Token))
    {
        switch (update)
        {
            case GroupUpdate.Message message:
                cache.Evict(message.Text);
                Console.WriteLine($"evicted {message.Text}");
                break;
            // A member that left may have written without sending the key. One that joined may have written in another partition.
            case GroupUpdate.MembersChanged changed:
                cache.Clear();
                Console.WriteLine($"cleared, members: {changed.Members.Count}");
                break;
            case GroupUpdate.Interrupted:
                cache.Suspend();
                Console.WriteLine("suspended");
                break;
        }
    }
}

async Task RunCommandsAsync()
{
    while (Console.ReadLine() is { } line)
    {
        string[] parts = line.Split('=', 2);
        if (parts[0].Length == 0 || !parts[0].All(char.IsAsciiLetterOrDigit)) Console.WriteLine("a key consists of letters and digits");
        else if (parts is [var key, var value]) await WriteAsync(key, value);
        else await ReadAsync(line);
    }
}

async Task ReadAsync(string key)
{
    string path = Path.Combine(store, key);
    var (value, isHit) = await cache.GetAsync(key, async () => File.Exists(path) ? await File.ReadAllTextAsync(path, stop.Token) : "");
    Console.WriteLine($"{key}={value} from the {(isHit ? "cache" : "store")}");
}

async Task WriteAsync(string key, string value)
{
    string temporary = Path.Combine(store, Path.GetRandomFileName());
    await File.WriteAllTextAsync(temporary, value, stop.Token);
    File.Move(temporary, Path.Combine(store, key), overwrite: true);
    cache.Evict(key);   // The writer reads its own write at once.
    try
    {
        await group.SendAsync(Encoding.UTF8.GetBytes(key), cancellationToken: stop.Token);
    }
    catch (GroupSendException failure)
    {
        Console.WriteLine($"{key} is written, but other members may still cache the old value: {failure.Message}");
    }
}
