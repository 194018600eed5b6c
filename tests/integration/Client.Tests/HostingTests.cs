using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.Client.Tests;

public sealed class HostingTests
{
    [Fact]
    public async Task Client_is_a_singleton_and_is_disposed_with_the_service_provider()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        MembershipClient client;
        await using (var provider = CreateServices(daemon).BuildServiceProvider())
        {
            client = provider.GetRequiredService<MembershipClient>();
            Assert.Same(client, provider.GetRequiredService<MembershipClient>());
            await client.JoinAsync("orders");
            Assert.Equal(1, daemon.Groups.CountMembers("orders"));
        }

        Assert.Equal(0, daemon.Groups.CountMembers("orders"));
        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.JoinAsync("orders"));
    }

    [Fact]
    public async Task Invalid_options_fail_host_startup_and_all_errors_are_listed()
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Services.AddMembership(options =>
        {
            options.Endpoint = "somewhere";
            options.CallTimeout = TimeSpan.Zero;
        });
        using var host = builder.Build();

        var failure = await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync());

        Assert.Contains("Endpoint: 'somewhere' is not a valid endpoint", failure.Message, StringComparison.Ordinal);
        Assert.Contains("CallTimeout is 00:00:00; it must be positive.", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Remote_endpoint_without_certificates_is_an_error_that_names_the_tls_variables()
    {
        var errors = new MembershipClientOptions { Endpoint = "https://10.0.0.1:7801", Tls = null }.Check();

        Assert.Equal(
            "Tls is not set; https://10.0.0.1:7801 needs certificates. Set it, or all of MBR_TLS_CA, MBR_TLS_CERT and MBR_TLS_KEY.",
            Assert.Single(errors));
    }

    [Fact]
    public async Task Calling_AddMembership_twice_updates_the_options_without_adding_a_second_client()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var provider = CreateServices(daemon).AddMembership(options => options.ProgramName = "billing").BuildServiceProvider();

        Assert.Equal("billing", provider.GetRequiredService<IOptions<MembershipClientOptions>>().Value.ProgramName);
        Assert.Single(provider.GetServices<MembershipClient>());
        Assert.Equal(2, provider.GetRequiredService<IOptions<HealthCheckServiceOptions>>().Value.Registrations.Count);
    }

    [Fact]
    public async Task Quorum_loss_makes_readiness_degraded_and_unhealthy_only_after_the_grace_period()
    {
        var time = new FakeTimeProvider();
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Quorum.PublishQuorumState(true, 3);
        await using var provider = CreateServices(daemon, time).BuildServiceProvider();

        Assert.Equal((HealthStatus.Healthy, HealthStatus.Healthy), await RunHealthChecksAsync(provider));
        daemon.Quorum.PublishQuorumState(false, 1);
        Assert.Equal((HealthStatus.Healthy, HealthStatus.Degraded), await RunHealthChecksAsync(provider));
        time.Advance(TimeSpan.FromSeconds(9));
        Assert.Equal((HealthStatus.Healthy, HealthStatus.Degraded), await RunHealthChecksAsync(provider));
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal((HealthStatus.Healthy, HealthStatus.Unhealthy), await RunHealthChecksAsync(provider));
        daemon.Quorum.PublishQuorumState(true, 2);
        Assert.Equal((HealthStatus.Healthy, HealthStatus.Healthy), await RunHealthChecksAsync(provider));
    }

    [Fact]
    public async Task Rare_probes_count_the_grace_period_from_the_latest_loss_of_quorum()
    {
        const long Second = 1_000_000_000;
        var time = new FakeTimeProvider();
        await using var daemon = await FakeDaemon.StartAsync();
        await using var provider = CreateServices(daemon, time).BuildServiceProvider();

        daemon.Quorum.PublishQuorumState(false, 1, epoch: 1, changedAtNs: Second);
        daemon.MembershipFake.ClockNs = 13 * Second;
        Assert.Equal(HealthStatus.Unhealthy, (await RunHealthChecksAsync(provider)).Quorate);
        daemon.Quorum.PublishQuorumState(false, 1, epoch: 1, changedAtNs: 13 * Second);
        Assert.Equal(HealthStatus.Unhealthy, (await RunHealthChecksAsync(provider)).Quorate);

        time.Advance(TimeSpan.FromSeconds(60));
        daemon.Quorum.PublishQuorumState(false, 1, epoch: 2, changedAtNs: 72 * Second);
        daemon.MembershipFake.ClockNs = 73 * Second;
        Assert.Equal(HealthStatus.Degraded, (await RunHealthChecksAsync(provider)).Quorate);
    }

    [Fact]
    public async Task Unreachable_daemon_makes_health_checks_degraded_and_unhealthy_only_after_the_grace_period()
    {
        var time = new FakeTimeProvider();
        await using var daemon = await FakeDaemon.StartAsync();
        await using var provider = CreateServices(daemon, time).BuildServiceProvider();

        await daemon.StopAsync();
        Assert.Equal((HealthStatus.Degraded, HealthStatus.Degraded), await RunHealthChecksAsync(provider));
        time.Advance(TimeSpan.FromSeconds(11));
        Assert.Equal((HealthStatus.Unhealthy, HealthStatus.Unhealthy), await RunHealthChecksAsync(provider));
        daemon.Quorum.PublishQuorumState(true, 3);
        await daemon.ListenAsync();
        Assert.Equal((HealthStatus.Healthy, HealthStatus.Healthy), await RunHealthChecksAsync(provider));
    }

    [Fact]
    public async Task Cluster_problems_appear_in_the_health_report_without_changing_its_status()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Quorum.PublishQuorumState(true, 3);
        daemon.MembershipFake.Problems
            .Add(new V1.Problem { Id = "disk-full:n2", Level = V1.ProblemLevel.Critical, Text = "The disk of n2 is full." });
        daemon.MembershipFake.Problems
            .Add(new V1.Problem { Id = "node-lost:n3", Level = V1.ProblemLevel.Warning, Text = "n3 was stopped.", HiddenMs = 1 });
        daemon.MembershipFake.Problems.Add(new V1.Problem { Id = "resource-down:ip", Text = "ip waits.", ShownWith = "disk-full:n2" });
        await using var provider = CreateServices(daemon).BuildServiceProvider();

        var entry = (await provider.GetRequiredService<HealthCheckService>()
            .CheckHealthAsync()).Entries[MembershipServiceCollectionExtensions.QuorateCheck];

        Assert.Equal(HealthStatus.Healthy, entry.Status);
        Assert.EndsWith(" The disk of n2 is full.", entry.Description, StringComparison.Ordinal);
        Assert.Equal(["The disk of n2 is full."], Assert.IsAssignableFrom<IReadOnlyList<string>>(entry.Data["problems"]));
    }

    [Fact]
    public async Task Unreachable_daemon_produces_a_single_line_exception_per_health_check()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var provider = CreateServices(daemon).BuildServiceProvider();
        await daemon.StopAsync();

        var report = await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync();

        Assert.All(report.Entries.Values, static entry =>
            Assert.Equal(MembershipReason.Unavailable, Assert.IsType<MembershipException>(entry.Exception).Reason));
        // A logger writes the result of ToString.
        Assert.All(report.Entries.Values, static entry => Assert.DoesNotContain('\n', entry.Exception!.ToString()));
    }

    [Fact]
    public async Task Only_the_quorum_health_check_has_the_readiness_tag()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var provider = CreateServices(daemon).BuildServiceProvider();

        var registrations = provider.GetRequiredService<IOptions<HealthCheckServiceOptions>>().Value.Registrations;

        var ready = Assert.Single(registrations, check => check.Tags.Contains(MembershipServiceCollectionExtensions.ReadyTag));
        Assert.Equal(MembershipServiceCollectionExtensions.QuorateCheck, ready.Name);
    }

    private static IServiceCollection CreateServices(FakeDaemon daemon, TimeProvider? time = null) =>
        new ServiceCollection().AddLogging().AddMembership(options =>
        {
            options.Endpoint = daemon.SocketPath;
            options.TimeProvider = time ?? TimeProvider.System;
        });

    private static async Task<(HealthStatus Connected, HealthStatus Quorate)> RunHealthChecksAsync(IServiceProvider provider)
    {
        var report = await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        return (report.Entries[MembershipServiceCollectionExtensions.ConnectedCheck].Status,
            report.Entries[MembershipServiceCollectionExtensions.QuorateCheck].Status);
    }
}
