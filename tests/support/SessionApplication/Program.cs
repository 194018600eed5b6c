// The ASP.NET application of the session tests. Like most applications, it leaves loading and storing a session to the middleware.
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

var builder = WebApplication.CreateSlimBuilder(args);
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Critical).AddFilter("Microsoft.Extensions.Diagnostics", LogLevel.Critical);
builder.Logging.AddSimpleConsole(static console => (console.SingleLine, console.TimestampFormat) = (true, "HH:mm:ss.fff "));
builder.Services.AddMembershipSession("shop").AddMembershipDistributedCache("shop");
var app = builder.Build();

app.UseHealthChecks("/ready");
app.UseSession();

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

app.MapPost("/set/{key}", static (string key, IDistributedCache cache) => cache.SetStringAsync(key, key));

app.MapPost("/get/{key}", static (string key, IDistributedCache cache) => cache.GetStringAsync(key));

await app.RunAsync();
