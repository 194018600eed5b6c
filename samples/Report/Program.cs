// A singleton service: the cluster runs it in one process at a time and fails it over when that process is lost.
using System.Diagnostics;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

var builder = Host.CreateApplicationBuilder(args);
builder.Services.AddFailoverConsumer<Report>("report");
await builder.Build().RunAsync();

internal sealed class Report : IFailoverConsumer
{
    public async Task RunAsync(FailoverHold hold, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            // A real store would reject numbers below the highest it has seen.
            Console.WriteLine($"report {hold.Number} works {Stopwatch.GetTimestamp()}");
            await Task.Delay(TimeSpan.FromMilliseconds(50), cancellationToken);
        }
    }
}
