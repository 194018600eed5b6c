// The ASP.NET application of the session tests. Like most applications, it leaves loading and storing a session to the middleware.
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

var builder = WebApplication.CreateSlimBuilder(args);
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Critical).AddFilter("Microsoft.Extensions.Diagnostics", LogLevel.Critical);
builder.Logging.AddSimpleConsole(static console => (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff "));
builder.Services.AddMembershipSession("shop").AddMembershipHybridCache("shop");
builder.Services.AddSignalR().AddMembershipBackplane("shop");
var app = builder.Build();

app.UseHealthChecks("/ready");
app.UseSession();
app.MapHub<ChatHub>("/hub");
var cache = app.Services.GetRequiredKeyedService<IDistributedCache>("shop");

// With a Content-Length, the client has the whole response before the middleware's own commit.
app.MapPost("/step/{step}", static (int step, HttpContext context) =>
{
    context.Session.SetInt32("step", step);
    return Results.Text("stored");
});

app.MapPost("/logout", static (HttpContext context) =>
{
    context.Session.Clear();
    return Results.Text("stored");
});

app.MapPost("/read", static (HttpContext context) => Results.Text($"{context.Session.GetInt32("step")}"));

app.MapPost("/set/{key}", (string key) => cache.SetStringAsync(key, key));

app.MapPost("/get/{key}", (string key) => cache.GetStringAsync(key));

// Adds entries that are like sessions of 2 KiB.
app.MapPost("/fill/{count}", async (int count) =>
{
    var lifetime = new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromMinutes(20) };
    foreach (int[] keys in Enumerable.Range(0, count).Chunk(200))
        await Task.WhenAll(keys.Select(key => cache.SetStringAsync($"{key}", $"{key}".PadRight(2048), lifetime)));
});

await app.RunAsync();

internal sealed class ChatHub : Hub;
