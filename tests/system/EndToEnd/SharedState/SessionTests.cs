using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.SharedState;

/// <summary>Three ASP.NET processes, one of them remote, serve sessions without stickiness under faults.</summary>
[Trait("Depth", "system")]
public sealed class SessionTests(ITestOutputHelper output) : ApplicationTest(output)
{
    private static readonly TimeSpan RequestInterval = TimeSpan.FromMilliseconds(50);

    [RootFact(Timeout = 1_200_000)]
    public async Task No_read_is_stale_and_no_logout_is_undone()
    {
        await StartClusterAsync();
        await StartApplicationsAsync([1, 2, RemoteHost], ApplicationProcess.FindProgram("SessionApplication"));

        // Each user avoids one instance for writes. Whichever instance hangs, one user therefore goes on changing what it must not serve.
        SessionUser[] users = [.. Applications.Select(avoided => new SessionUser([.. Applications.Except([avoided])]))];
        foreach (var fault in new ApplicationFaults(Cluster, Applications, Report).Draw())
        {
            var logouts = Array.ConvertAll(users, static user => user.Logouts);
            List<Task> reads = [];
            var recovery = await ClientLoops.RunDuringAsync(
                fault, RequestInterval, [.. users.Select(static user => (Func<Task<bool>>)user.WriteAsync), StartReadsAsync]);
            await Task.WhenAll(reads);
            await WaitUntilAllAreReadyAsync();
            await CheckLogoutsAsync(users, logouts);
            Report($"  all are served again after {recovery.TotalSeconds:0.0} s");

            // These reads are not awaited, so that a frozen instance finds requests that began after the writes it has missed.
            Task<bool> StartReadsAsync()
            {
                reads.AddRange(users.Zip(Applications, static (user, avoided) => user.ReadAsync(avoided)));
                return Task.FromResult(true);
            }
        }

        await CheckLogoutsAsync(users, new int[users.Length]);
        Report($"{users.Sum(static user => user.Reads)} reads were fresh, and {users.Sum(static user => user.Logouts)} logouts have held");
    }

    private Task CheckLogoutsAsync(SessionUser[] users, int[] since) => Task.WhenAll(
        users.Zip(since).SelectMany(user => Applications.Select(instance => user.First.CheckLogoutsAsync(instance, user.Second))));
}
