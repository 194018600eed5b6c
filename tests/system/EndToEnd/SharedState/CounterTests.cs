using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Membership.Namespaces;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.SharedState;

/// <summary>Three ASP.NET processes, one of them remote, count in a replicated dictionary for MEMBERSHIP_FAULT_MINUTES.</summary>
[Trait("Depth", "system")]
public sealed class CounterTests(ITestOutputHelper output)
{
    private static readonly TimeSpan RequestInterval = TimeSpan.FromMilliseconds(10);

    private readonly ConcurrentDictionary<long, int> _acknowledgedTotals = [];
    private readonly long[] _counts = new long[3];

    [RootFact(Timeout = 1_200_000)]
    public async Task No_acknowledged_increment_is_lost_or_doubled()
    {
        var duration = TimeSpan.FromMinutes(TestVariables.ReadNumber("MEMBERSHIP_FAULT_MINUTES") ?? 2);
        var seed = TestSeedSource.Next();
        await using var cluster = NamespaceCluster.CreateWithoutStarting(new NamespaceClusterOptions
        {
            ExternalHostCount = 1,
            ExtraConfiguration = "api: { tcp: \"10.98.0.0/24:7801\", roles: { app: [\"cert:app\"] } }\n",
        });
        foreach (var action in new[] { "init", "issue app", "issue node --node --san 10.98.0.1 --san 10.98.0.2 --san 10.98.0.3" })
            ExternalCommand.Run(ExecutablesUnderTest.CliPath, ["ca", .. action.Split(' '), "--dir", $"{cluster.Folder}/tls"]);
        foreach (var node in cluster.Nodes) node.Start();
        using var first = new StateApplicationProcess(cluster, 1, isCounter: true);
        using var second = new StateApplicationProcess(cluster, 2, isCounter: true);
        using var remote = new StateApplicationProcess(cluster, VirtualNetwork.FirstExternalHost, isCounter: true);
        StateApplicationProcess[] applications = [first, second, remote];
        using var stop = new CancellationTokenSource();
        Task[] writers = [.. applications.Select((application, writer) => CountAsync(application, writer, stop.Token))];
        var faults = new CounterFaults(cluster, applications, new Random(seed));

        try
        {
            await WaitForProgressAsync();
            for (var elapsed = Stopwatch.StartNew(); elapsed.Elapsed < duration || !faults.HasRunEachKind;)
            {
                await faults.RunNextAsync(output.WriteLine);
                output.WriteLine($"  all count again after {(await WaitForProgressAsync()).TotalSeconds:0.0} s");
            }
        }
        catch
        {
            foreach (var application in applications) output.WriteLine(application.Log);
            throw;
        }
        finally
        {
            await stop.CancelAsync();
        }

        await Task.WhenAll(writers);
        output.WriteLine($"seed {seed}: {_acknowledgedTotals.Count} acknowledged increments of {_acknowledgedTotals.Keys.Max()}");

        Task<TimeSpan> WaitForProgressAsync()
        {
            long[] before = [.. _counts];
            return Eventually.HoldsAsync("every process counts", async () =>
            {
                await Task.WhenAll(writers.Where(static writer => writer.IsCompleted));
                return _counts.Zip(before).All(static count => count.First >= count.Second + 10);
            });
        }
    }

    /// <summary>Each answer must exceed the previous one by one, plus at most the number of failed requests between them.</summary>
    private async Task CountAsync(StateApplicationProcess application, int writer, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(RequestInterval);
        for (long request = 1, answered = 0; !stop.IsCancellationRequested; request++)
        {
            await pace.WaitForNextTickAsync(CancellationToken.None);
            if (await application.TryPostAsync($"count/{writer}/{request}") is not { } answer) continue;
            var numbers = Array.ConvertAll(answer.Split(' '), static number => long.Parse(number, CultureInfo.InvariantCulture));
            Assert.InRange(numbers[0] - _counts[writer], 1, request - answered);
            Assert.True(_acknowledgedTotals.TryAdd(numbers[1], writer), $"the total {numbers[1]} was acknowledged twice");
            (_counts[writer], answered) = (numbers[0], request);
        }
    }
}
