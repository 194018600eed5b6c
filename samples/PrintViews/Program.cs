// Prints the cluster members and the quorum state at startup and on every change, across daemon restarts.
using Membership.Client;
using var stop = new UntilStopped();
await using var client = MembershipClient.Create(new MembershipClientOptions
{
    ConnectFor = Timeout.InfiniteTimeSpan,   // Wait for the daemon if it is not running yet.
    ConnectionChanged = state => Console.WriteLine(state.IsConnected ? "connected" : $"not connected: {state.Failure?.Message}"),
});

try
{
    await Task.WhenAll(PrintViewsAsync(), PrintQuorumAsync());
}
catch (OperationCanceledException)
{
    Console.WriteLine("stopped");
}

async Task PrintViewsAsync()
{
    await foreach (var view in client.WatchViewsAsync(cancellationToken: stop.Token))
    {
        if (view.Transitional) continue;   // A transitional view is only a step between two regular views.
        Console.WriteLine($"view {view.Id} members={string.Join(',', view.Members.Select(member => member.Name))}");
    }
}

async Task PrintQuorumAsync()
{
    await foreach (var quorum in client.WatchQuorumAsync(cancellationToken: stop.Token))
    {
        Console.WriteLine($"quorum {(quorum.Quorate ? "yes" : "no")} votes={quorum.Votes}/{quorum.VotesExpected} {quorum.Reason}");
    }
}
