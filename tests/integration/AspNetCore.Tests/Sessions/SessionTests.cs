using System.Net;
using Membership.AspNetCore.Caching;
using Membership.AspNetCore.Tests.Caching;
using Membership.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Xunit;

namespace Membership.AspNetCore.Tests.Sessions;

/// <summary>Tests sessions through Kestrel on loopback, with a browser that keeps its cookie.</summary>
public sealed class SessionTests : CacheInstances
{
    private readonly CookieContainer _cookies = new();
    private readonly TaskCompletionSource _mayFinish = new();

    [Fact(Timeout = Limit)]
    public async Task Session_is_stored_before_its_response_and_served_by_an_instance_in_another_folder()
    {
        var (first, second) = (await OpenAsync(1, AppContext.BaseDirectory), await OpenAsync(2, Path.GetTempPath()));

        Assert.Equal("ok", await GetAsync(first, "/login-and-linger"));
        Assert.Equal("alice", await GetAsync(second, "/user"));
        _mayFinish.SetResult();
        Assert.Equal("", await GetAsync(second, "/logout"));
        Assert.Equal("nobody", await GetAsync(first, "/user"));
    }

    [Fact(Timeout = Limit)]
    public async Task Requests_keep_a_session_alive_until_it_is_idle()
    {
        var app = await OpenAsync(1);
        await GetAsync(app, "/login");

        foreach (string path in new[] { "/static", "/user" })
        {
            Time.Advance(TimeSpan.FromMinutes(15));
            Assert.Equal(path == "/user" ? "alice" : "static", await GetAsync(app, path));
            await Replicas.Single().SynchronizeAsync();
        }
        Time.Advance(TimeSpan.FromMinutes(21));

        Assert.Equal("nobody", await GetAsync(app, "/user"));
    }

    [Fact(Timeout = Limit)]
    public async Task Request_fails_if_its_session_cannot_be_read_or_stored_and_other_requests_succeed()
    {
        var app = await OpenAsync(1);
        await GetAsync(app, "/login");

        Assert.Equal("500", await GetAsync(app, "/too-large"));
        Assert.Equal("500", await GetAsync(app, "/too-large?body=text"));
        Assert.Equal("alice", await GetAsync(app, "/user"));
        await Replicas.Single().DisposeAsync();

        Assert.Equal("500", await GetAsync(app, "/user"));
        Assert.Equal("500", await GetAsync(app, "/logout"));
        Assert.Equal("static", await GetAsync(app, "/static"));
    }

    [Fact(Timeout = Limit)]
    public async Task Sessions_leave_the_applications_own_cache_and_name_alone()
    {
        var host = await StartAsync(1, services => services.AddMembershipDistributedCache("pages")
            .AddDataProtection().SetApplicationName("own").Services.AddMembershipSession(Name));

        Assert.Same(host.Services.GetRequiredKeyedService<IDistributedCache>("pages"), GetCache(host));
        Assert.Equal("own", host.Services.GetRequiredService<IOptions<DataProtectionOptions>>().Value.ApplicationDiscriminator);
    }

    private async Task<WebApplication> OpenAsync(int node, string? contentRoot = null)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = contentRoot });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddSingleton<TimeProvider>(Time).AddMembershipSession(Name).UseTestCluster(Cluster, node)
            .Configure<MembershipCacheOptions>(Name, static options => options.Timeout = TimeSpan.FromHours(1));
        var app = builder.Build();
        app.UseSession().Run(HandleAsync);
        await WhenListedAsync(await StartAsync(app));
        return app;
    }

    private async Task HandleAsync(HttpContext context)
    {
        string? path = context.Request.Path.Value;
        if (path is "/login" or "/login-and-linger") context.Session.SetString("user", "alice");
        if (path is "/logout") context.Session.Clear();
        if (path is "/too-large") context.Session.Set("user", new byte[2 << 20]);
        string? body = path switch
        {
            "/user" => context.Session.GetString("user") ?? "nobody",
            "/static" => "static",
            "/login-and-linger" => "ok",
            _ => context.Request.Query["body"],
        };
        if (body is null) return;
        context.Response.ContentLength = body.Length;
        await context.Response.WriteAsync(body);
        if (path is "/login-and-linger") await _mayFinish.Task;
    }

    /// <summary>Returns the body of a successful response, or else its status.</summary>
    private async Task<string> GetAsync(WebApplication app, string path)
    {
        using var browser = new HttpClient(new SocketsHttpHandler { CookieContainer = _cookies, UseProxy = false });
        using var response = await browser.GetAsync(new Uri(app.Urls.Single() + path));
        return response.StatusCode == HttpStatusCode.OK ? await response.Content.ReadAsStringAsync() : $"{response.StatusCode:d}";
    }
}
