// A web shop whose instances share login sessions, a cached page and a chat.
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Caching.Hybrid;

const int TextLengthMax = 200;
string[] products = ["Coffee", "Tea", "Cocoa"];

var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { Args = args, ContentRootPath = AppContext.BaseDirectory });
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning);
builder.Services.AddMembershipSession("shop");
builder.Services.AddMembershipHybridCache("shop");
builder.Services.AddSignalR().AddMembershipBackplane("shop");

var app = builder.Build();
app.UseDefaultFiles().UseStaticFiles().UseSession();
foreach (string tag in new[] { "ready", "live" })
    app.MapHealthChecks($"/{tag}", new() { Predicate = check => check.Tags.Contains(tag) }).ShortCircuit();
app.MapHub<ChatHub>("/hub");

app.MapGet("/visit", (HttpContext context) => new
{
    User = context.Session.GetString("user"),
    Cart = products.Select(product => new { Product = product, Count = context.Session.GetInt32(product) ?? 0 }),
    Server = Environment.MachineName,
});

// A real shop would check a password here.
app.MapPost("/login", (string name, HttpContext context) =>
{
    if (name.Trim().Length is 0 or > TextLengthMax) return Results.BadRequest();
    context.Session.Clear();
    context.Session.SetString("user", name.Trim());
    return Results.NoContent();
});

// The page is rendered once, and is then the same on all instances until one of them removes it.
app.MapGet("/offer", async (HybridCache cache, CancellationToken aborted) => Results.Content(
    await cache.GetOrCreateAsync("offer", _ => ValueTask.FromResult(RenderOffer()), cancellationToken: aborted), "text/html"));

var members = app.MapGroup("/").AddEndpointFilter(static async (call, next) =>
    call.HttpContext.Session.GetString("user") is null ? Results.Unauthorized() : await next(call));
members.MapPost("/logout", static (HttpContext context) => context.Session.Clear());
members.MapPost("/offer", static (HybridCache cache) => cache.RemoveAsync("offer"));
members.MapPost("/cart", (string product, HttpContext context) =>
{
    if (!products.Contains(product)) return Results.NotFound();
    context.Session.SetInt32(product, (context.Session.GetInt32(product) ?? 0) + 1);
    return Results.NoContent();
});
members.MapPost("/chat", static async (string text, HttpContext context, IHubContext<ChatHub> chat) =>
{
    if (text.Length is 0 or > TextLengthMax) return Results.BadRequest();
    await chat.Clients.All.SendAsync("message", context.Session.GetString("user"), text);
    return Results.NoContent();
});

app.Run();

string RenderOffer() =>
    $"<b>{Random.Shared.Next(5, 50)} % off {products[Random.Shared.Next(products.Length)]}</b>, "
    + $"rendered by {Environment.MachineName} at {DateTime.UtcNow:HH:mm:ss.fff} UTC";

/// <summary>Browsers only listen here. They send through <c>/chat</c>, which checks the session for each message.</summary>
internal sealed class ChatHub : Hub;
