// The ASP.NET application of the shared state tests. With "--state counters" or "--state blocks", it is a replica of that state.
// It is also built on the SDK of 0.3.0, so it uses nothing newer.
using System.Security.Cryptography;
using System.Text;
using Membership.Client;
using Membership.StateApplication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

var builder = WebApplication.CreateSlimBuilder(args);
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Critical).AddFilter("Microsoft.Extensions.Diagnostics", LogLevel.Critical);
builder.Logging.AddSimpleConsole(static console => (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff "));
builder.Services.AddMembership();
var options = new ReplicaOptions { MinimumReplicas = 2 };
if (builder.Configuration["state"] == "counters") builder.Services.AddReplicatedDictionary<Counter[]>("counters", options);
if (builder.Configuration["state"] == "blocks") builder.Services.AddReplicatedState<Blocks, int>("blocks", options);
var app = builder.Build();
IHeldCheckpoint? cursor = null;

app.MapHealthChecks("/ready");

// All writers contend for one value. A request that its writer has given up is refused once a later one has counted.
app.MapPost("/count/{writer}/{request}", async (
    int writer, long request, [FromServices] ReplicatedDictionary<Counter[]> state, CancellationToken aborted) =>
{
    if (!state.ContainsKey("all")) await state.TryAddAsync("all", new Counter[4], aborted);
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

app.MapPost("/add/{key}", (long key, [FromServices] ReplicatedDictionary<Counter[]> state) =>
    state.TryAddAsync($"{key}", [new Counter(key, 0)]));

app.MapPost("/entries", async ([FromServices] ReplicatedDictionary<Counter[]> state) =>
{
    await state.SynchronizeAsync();
    return string.Join('\n', state.Select(static pair => $"{pair.Key}={string.Join(',', pair.Value.Select(static each => each.Count))}"));
});

app.MapPost("/append/{count}", async (int count, [FromServices] Replica<Blocks, int> state) =>
{
    foreach (var batch in Enumerable.Range(0, count).Chunk(32))
        await Task.WhenAll(batch.Select(_ => state.WriteAsync(RandomNumberGenerator.GetBytes(Blocks.BlockBytes))));
});

app.MapPost("/digest", async ([FromServices] Replica<Blocks, int> state) =>
{
    await state.SynchronizeAsync();
    return Blocks.Digest(state.Read(static blocks => blocks.Capture()));
});

app.MapPost("/saves", static () => Blocks.Saves);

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
