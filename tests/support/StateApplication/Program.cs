// The ASP.NET application of the shared state tests. With "--counter true", it is a replica of a dictionary.
using System.Text;
using Membership.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

var builder = WebApplication.CreateSlimBuilder(args);
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Critical).AddFilter("Microsoft.Extensions.Diagnostics", LogLevel.Critical);
builder.Services.AddMembership();
if (builder.Configuration.GetValue<bool>("counter"))
    builder.Services.AddReplicatedDictionary<Counter[]>("counters", new ReplicaOptions { MinimumReplicas = 2 });
var app = builder.Build();
IHeldCheckpoint? cursor = null;

app.MapHealthChecks("/ready");

// All writers contend for one value. A request that its writer has given up is refused once a later one has counted.
app.MapPost("/count/{writer}/{request}", async (
    int writer, long request, [FromServices] ReplicatedDictionary<Counter[]> state, CancellationToken aborted) =>
{
    if (!state.ContainsKey("all")) await state.TryAddAsync("all", new Counter[3], aborted);
    while (true)
    {
        var before = state["all"];
        if (before[writer].LastRequest > request) return Results.Conflict();
        Counter[] after = [.. before];
        after[writer] = new Counter(before[writer].Count + 1, request);
        if (await state.TryUpdateAsync("all", after, before, aborted))
            return Results.Text($"{after[writer].Count} {after.Sum(static counter => counter.Count)}");
    }
});

app.MapPost("/lead", async (MembershipClient client, CancellationToken aborted) =>
{
    cursor = await (await client.Locks.AcquireAsync("cursor", aborted)).OpenCheckpointAsync(aborted);
    return Encoding.UTF8.GetString(cursor.Value.Span);
});

// Ignores the loss of the lock, as a leader does that was frozen just before its write.
app.MapPost("/cursor/{value}", async (string value) =>
{
    try
    {
        await (cursor ?? throw new InvalidOperationException("This process has never led.")).WriteAsync(Encoding.UTF8.GetBytes(value));
        return "written";
    }
    catch (CheckpointException failure)
    {
        return $"{failure.Error}";
    }
});

await app.RunAsync();

internal readonly record struct Counter(long Count, long LastRequest);
