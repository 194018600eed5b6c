// A sharded worker: six shards are spread evenly over the running processes, and each has its own cursor.
using System.Text.Json;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

var builder = Host.CreateApplicationBuilder(args);
builder.Services.AddClusterShards<Indexer>("index", 6);
await builder.Build().RunAsync();

internal sealed class Indexer : IShardWorker
{
    public async Task RunAsync(Shard shard, CancellationToken cancellationToken)
    {
        var cursor = await shard.Lock.OpenCheckpointAsync(cancellationToken);
        var last = cursor.Value.IsEmpty ? 0 : JsonSerializer.Deserialize<long>(cursor.Value.Span);
        for (var batch = last + 1; ; batch++)
        {
            // Index the batch's documents for which shard.Contains(key) is true here.
            await cursor.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(batch), cancellationToken);
            Console.WriteLine($"shard {shard.Index} indexed batch {batch}");
            await Task.Delay(TimeSpan.FromSeconds(1), cancellationToken);
        }
    }
}
