// Leader election: the process that holds the lock is the leader for as long as its lease is valid.
using Membership.Client;

string name = args.Length > 0 ? args[0] : "leader";
using var stop = new UntilStopped();
await using var client = MembershipClient.Create();
try
{
    await client.Locks.ElectAsync(name, LeadAsync, stop.Token);
}
catch (OperationCanceledException)
{
    // Ctrl-C or SIGTERM stopped the sample.
}

static async Task LeadAsync(HeldLock held, CancellationToken cancellationToken)
{
    Console.WriteLine("leading");
    while (!cancellationToken.IsCancellationRequested)
    {
        // Do the leader's work here, and pass held.FencingToken with each step.
        await Task.Delay(TimeSpan.FromSeconds(1), cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    Console.WriteLine($"not leading: {(held.Lost.IsCancellationRequested ? "the lock is lost" : "stopped")}");
}
