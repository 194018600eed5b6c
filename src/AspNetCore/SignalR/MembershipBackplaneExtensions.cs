using Membership.AspNetCore;
using Membership.AspNetCore.Messaging;
using Membership.AspNetCore.SignalR;
using Membership.Client;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers a SignalR backplane on Membership.</summary>
public static class MembershipBackplaneExtensions
{
    /// <summary>The name of the readiness check that is unhealthy when a hub has had no daemon or no quorum for 10 s.</summary>
    public const string HealthCheck = "membership-signalr";

    /// <summary>Lets every hub reach the connections, groups and users of all instances, and await the results of their clients.</summary>
    /// <remarks>Also calls <c>AddMembership</c>, and registers the health check <see cref="HealthCheck"/>.</remarks>
    /// <param name="builder">The result of <c>AddSignalR</c>.</param>
    /// <param name="name">The application's name, 1 to 64 bytes. Instances with the same name and hub type exchange messages.</param>
    /// <param name="configure">Changes the backplane's limits.</param>
    public static ISignalRServerBuilder AddMembershipBackplane(
        this ISignalRServerBuilder builder, string name, Action<MembershipBackplaneOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        InstanceGroupNames.ValidateApplication(name);
        var services = builder.Services;
        if (services.Any(static service => service.ServiceType == typeof(HubBackplaneSet)))
            throw new InvalidOperationException($"{nameof(AddMembershipBackplane)} can be called only once.");
        if (configure is not null) services.Configure(configure);
        services.AddOptions<MembershipBackplaneOptions>()
            .Validate(static options => options.ConnectionBacklogBytesMax > 0, "ConnectionBacklogBytesMax must be positive.")
            .Validate(static options => options.InstanceBacklogBytesMax > 0, "InstanceBacklogBytesMax must be positive.")
            .Validate(static options => options.SendTimeout is { Ticks: > 0, TotalHours: <= 1 }, "SendTimeout must be positive, up to 1 h.")
            .ValidateOnStart();
        services.AddLogging().AddMembership().AddHealthChecks().Add(new HealthCheckRegistration(
            HealthCheck, static provider => provider.GetRequiredService<HubBackplaneSet>(), null,
            [MembershipServiceCollectionExtensions.ReadyTag]));
        services.AddSingleton(provider => new HubBackplaneSet(
            provider.GetRequiredService<MembershipClient>(), name,
            provider.GetRequiredService<IOptions<MembershipBackplaneOptions>>().Value,
            provider.GetRequiredService<ILogger<HubBackplane>>()));
        services.AddSingleton(typeof(HubLifetimeManager<>), typeof(MembershipHubLifetimeManager<>));
        services.Configure<HubOptions>(static options => options.AddFilter(new ReconnectingHubFilter()));
        return builder;
    }
}
