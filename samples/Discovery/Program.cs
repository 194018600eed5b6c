// Service discovery: each process registers its address, and follows the addresses of all that are alive.
using Membership.Client;

if (args is not [var address])
{
    Console.Error.WriteLine("usage: Discovery ADDRESS");
    return 2;
}

using var stop = new UntilStopped();
await using var client = MembershipClient.Create(new MembershipClientOptions { LockLease = TimeSpan.FromSeconds(10) });
try
{
    await using var registration = await client.Services.RegisterAsync("web", address, cancellationToken: stop.Token);
    await foreach (var service in client.Services.WatchAsync("web", stop.Token))
        Console.WriteLine($"instances: {string.Join(' ', service.Instances.Select(static instance => instance.Value).Order())}");
}
catch (OperationCanceledException)
{
    // Ctrl-C or SIGTERM stopped the sample.
}

return 0;
