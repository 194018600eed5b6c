using System.Diagnostics;
using Membership.Namespaces;

namespace Membership.Bench.Failover.Databases;

/// <summary>Measures commits per second under Membership and with plain synchronous replication, in alternating rounds.</summary>
internal static class WriteRateBenchmark
{
    private const int Clients = 4, RoundCount = 11;

    private static readonly TimeSpan RoundDuration = TimeSpan.FromSeconds(3);

    /// <summary>Returns the rates of each round. A round is longer than the interval of the keeper's checks.</summary>
    public static async Task<(double[] Own, double[] Plain)> RunAsync(DatabaseSystem own, CancellationToken cancellationToken)
    {
        using var ownBed = new FailoverTestBed(DatabaseSystem.MachineCount, addresses: 1);
        using var plainBed = new FailoverTestBed(DatabaseSystem.MachineCount, addresses: 1);
        (FailoverTestBed Bed, EmulatedMachine Primary, List<double> Rates)[] sides =
        [
            (ownBed, await new DatabaseRoundRunner(own, ownBed, cancellationToken).StartAsync(), []),
            (plainBed, await new DatabaseRoundRunner(new PlainDatabase(), plainBed, cancellationToken).StartAsync(), []),
        ];
        foreach (var (bed, primary, _) in sides) Run(bed, primary, static connection => connection.Query("create table rates (n int)"));

        // The first round warms up.
        for (var round = 0; round <= RoundCount; round++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            foreach (var (bed, primary, rates) in round % 2 == 0 ? sides : Enumerable.Reverse(sides))
                rates.Add(await MeasureAsync(bed, primary));
        }

        return ([.. sides[0].Rates.Skip(1)], [.. sides[1].Rates.Skip(1)]);
    }

    private static async Task<double> MeasureAsync(FailoverTestBed bed, EmulatedMachine primary)
    {
        var (began, commits) = (Stopwatch.GetTimestamp(), 0);
        await Task.WhenAll(Enumerable.Range(0, Clients).Select(_ => Task.Factory.StartNew(
            () => Run(bed, primary, connection =>
            {
                for (; Stopwatch.GetElapsedTime(began) < RoundDuration; Interlocked.Increment(ref commits))
                    connection.Query("insert into rates values (1)");
            }),
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
        return commits / Stopwatch.GetElapsedTime(began).TotalSeconds;
    }

    private static void Run(FailoverTestBed bed, EmulatedMachine primary, Action<PostgresConnection> work) =>
        bed.Network.RunInNamespace(FailoverTestBed.ClientHost, () =>
        {
            using var connection = PostgresConnection.Open(VirtualNetwork.Address(primary.HostNumber));
            work(connection);
        });
}
