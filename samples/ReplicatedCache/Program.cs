// A dictionary replicated to every group member. Changes are totally ordered messages, and a joining member receives a snapshot.
using System.Text.Json;
using Membership.Client;
using var stop = new UntilStopped();
await using var client = MembershipClient.Create();
await using var group = await client.JoinAsync(args.Length > 0 ? args[0] : "cache", cancellationToken: stop.Token);
var replica = new Replica();
var commands = ReadCommandsAsync();

try
{
    await foreach (var update in group.ReadAllAsync(stop.Token))
    {
        var snapshot = replica.Apply(update);
        Console.WriteLine(replica.HasFullState ? $"state {replica}" : "waiting for the state");
        if (snapshot is not null) await SendAsync(snapshot);
    }
}
catch (OperationCanceledException)
{
    Console.WriteLine("stopped");
}
await commands;

async Task ReadCommandsAsync()
{
    await Task.Yield();
    while (!stop.Token.IsCancellationRequested && await Task.Run(Console.ReadLine) is { Length: > 0 } line)
    {
        string[] parts = line.Split('=', 2);
        await SendAsync(parts.Length == 2 ? new Operation(parts[0], parts[1], null, null) : new Operation(parts[0], null, null, null));
    }
}

// There is no need to await the receipt: the change takes effect when the message is delivered back in the total order.
async Task SendAsync(Operation operation) =>
    await group.PostAsync(JsonSerializer.SerializeToUtf8Bytes(operation), cancellationToken: stop.Token);
