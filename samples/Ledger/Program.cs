// Processes on several nodes take turns writing to one ledger. The store rejects a writer that has lost the lock, even if the writer has
// not noticed yet.
using Membership.Client;

var store = new LedgerStore(args[0]);
using var stop = new UntilStopped();
await using var client = MembershipClient.Create();
try
{
    while (true)
    {
        await using var held = await client.Locks.AcquireAsync("ledger", stop.Token);
        Console.WriteLine($"has the lock, token {held.FencingToken}");
        var balance = store.Read();
        // Simulated work. A process paused here resumes after another has acquired the lock.
        await Task.Delay(TimeSpan.FromMilliseconds(100), CancellationToken.None);
        Console.WriteLine(store.Append(balance + 1, held.FencingToken) ? $"balance {balance + 1}" : $"refused, token {held.FencingToken}");
    }
}
catch (OperationCanceledException)
{
    Console.WriteLine("stopped");
}
