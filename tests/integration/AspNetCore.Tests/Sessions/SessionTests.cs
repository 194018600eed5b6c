using System.Net;
using Membership.AspNetCore.Caching;
using Membership.AspNetCore.Tests.Caching;
using Membership.AspNetCore.Tests.Instances;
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

    [Theory(Timeout = Limit)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_sessions_evict_sessions_and_that_is_logged(bool namesCacheAlike)
    {
        const int EvictionEvent = 8331;
        await using var instance = new AppInstance(services =>
        {
            services.AddMembershipSession(Name).UseTestCluster(Cluster, 1)
                .Configure<MembershipCacheOptions>(
                    Name, static cache => (cache.SizeLimit, cache.Timeout) = (2 << 20, TimeSpan.FromHours(1)));
            if (namesCacheAlike) services.AddMembershipDistributedCache(Name);
        });
        var sessions = instance.Get<IServiceProvider>().GetRequiredKeyedService<IDistributedCache>(Name);
        var other = instance.Get<IDistributedCache>();
        await sessions.SetStringAsync("ann", "cart");

        await FillAsync(other);
        Assert.Equal(("cart", null), (await sessions.GetStringAsync("ann"), await other.GetStringAsync("0")));
        Assert.False(instance.HasLogged(EvictionEvent));

        await FillAsync(sessions);
        await Cluster.WaitUntilAsync(() => instance.HasLogged(EvictionEvent));

        static async Task FillAsync(IDistributedCache cache)
        {
            for (int key = 0; key < 3; key++) await cache.SetAsync($"{key}", new byte[800_000]);
        }
    }

    [Fact(Timeout = Limit)]
    public async Task Application_name_that_equals_the_content_root_is_kept()
    {
        string root = (await StartAsync(1, static services => services.AddDataProtection().PersistKeysToMembership())).Services
            .GetApplicationUniqueIdentifier()!;

        var host = await StartAsync(1, services => services.AddMembershipSession(Name).AddDataProtection().SetApplicationName(root));

        Assert.Equal(root, host.Services.GetRequiredService<IOptions<DataProtectionOptions>>().Value.ApplicationDiscriminator);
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
