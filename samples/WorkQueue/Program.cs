// Workers claim tasks from a replicated queue and acknowledge them. A claim that is not acknowledged in time is offered again.
using System.Text.Json;
using Membership.Client;
using var stop = new UntilStopped();
await using var client = MembershipClient.Create(new MembershipClientOptions { Warning = Console.Error.WriteLine });
try
{
    await using var queue = await client.ReplicateAsync<TaskQueue, QueuedTask?>(args.FirstOrDefault("work"), null, stop.Token);
    Console.WriteLine("ready");
    await Task.WhenAll(SubmitAsync(), WorkAsync());

    async Task SubmitAsync()
    {
        while (await Task.Run(Console.ReadLine).WaitAsync(stop.Token) is { Length: > 0 } name) await TryWriteAsync(new(Add: name));
    }

    async Task WorkAsync()
    {
        while (true)
        {
            await queue.WaitUntilAsync(tasks => tasks.FindUnclaimed(DateTime.UtcNow) is not null, stop.Token);
            if (await TryWriteAsync(new(ClaimAt: DateTime.UtcNow)) is not { } task) continue;   // Another worker was first.
            Console.WriteLine($"did {task.Name}");   // Do the work here. After a crash before the next line, another worker repeats it.
            await TryWriteAsync(new(Acknowledge: task.Id));
        }
    }

    async Task<QueuedTask?> TryWriteAsync(QueueCommand command)
    {
        try
        {
            return await queue.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(command), stop.Token);
        }
        catch (ReplicatedWriteException failure)
        {
            await Console.Error.WriteLineAsync($"{command}: {failure.Message}");
            return null;
        }
    }
}
catch (OperationCanceledException)
{
    Console.WriteLine("stopped");
}
