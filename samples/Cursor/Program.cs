// A leader with a cursor: each leader continues where the previous one stopped, also after a restart of the whole cluster.
using System.Text.Json;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

var builder = Host.CreateApplicationBuilder(args);
builder.Services.AddClusterSingleton<Exporter>("export");
await builder.Build().RunAsync();

internal sealed class Exporter : IClusterSingleton
{
    public async Task RunAsync(HeldLock held, CancellationToken cancellationToken)
    {
        var cursor = await held.OpenCheckpointAsync(cancellationToken);   // From here on, no earlier leader can move it.
        var last = cursor.Value.IsEmpty ? 0 : JsonSerializer.Deserialize<long>(cursor.Value.Span);
        for (var row = last + 1; ; row++)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(200), cancellationToken);   // Export the row here. A failover can repeat one row.
            await cursor.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(row), cancellationToken);
            Console.WriteLine($"exported {row}");
        }
    }
}
