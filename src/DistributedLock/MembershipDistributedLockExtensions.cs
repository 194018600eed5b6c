using Medallion.Threading;
using Membership.Client;
using Membership.DistributedLock;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers Membership's providers for DistributedLock.</summary>
public static class MembershipDistributedLockExtensions
{
    /// <summary>
    /// Registers one <see cref="MembershipDistributedSynchronizationProvider"/> for all four provider interfaces of DistributedLock, in
    /// place of earlier registrations. Also calls <c>AddMembership</c>.
    /// </summary>
    /// <param name="services">The service collection to add to.</param>
    /// <param name="configure">Configures the client. If null, the client connects to the local daemon.</param>
    public static IServiceCollection AddMembershipDistributedLock(
        this IServiceCollection services, Action<MembershipClientOptions>? configure = null)
    {
        services.AddMembership(configure).TryAddSingleton<MembershipDistributedSynchronizationProvider>();
        return services
            .Replace(ServiceDescriptor.Singleton<IDistributedLockProvider>(Resolve))
            .Replace(ServiceDescriptor.Singleton<IDistributedReaderWriterLockProvider>(Resolve))
            .Replace(ServiceDescriptor.Singleton<IDistributedUpgradeableReaderWriterLockProvider>(Resolve))
            .Replace(ServiceDescriptor.Singleton<IDistributedSemaphoreProvider>(Resolve));
    }

    private static MembershipDistributedSynchronizationProvider Resolve(IServiceProvider services) =>
        services.GetRequiredService<MembershipDistributedSynchronizationProvider>();
}
