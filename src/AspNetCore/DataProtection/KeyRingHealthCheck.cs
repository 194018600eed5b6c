using System.Security.Cryptography;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Membership.AspNetCore.DataProtection;

/// <summary>Reports whether a key can be used. Once the key ring is loaded, that no longer depends on the cluster.</summary>
internal sealed class KeyRingHealthCheck(IDataProtectionProvider protection) : IHealthCheck
{
    private const string Name = "membership-key-ring";

    public static void Register(IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(KeyRingHealthCheck))) return;
        services.AddMembership().AddSingleton<KeyRingHealthCheck>().AddHealthChecks().Add(new HealthCheckRegistration(
            Name, static provider => provider.GetRequiredService<KeyRingHealthCheck>(), null,
            [MembershipServiceCollectionExtensions.ReadyTag]));
    }

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        try
        {
            protection.CreateProtector(Name).Protect([0]);
            return Task.FromResult(HealthCheckResult.Healthy("The Data Protection keys are loaded."));
        }
        catch (CryptographicException failure)
        {
            var cause = failure.InnerException ?? failure;
            return Task.FromResult(new HealthCheckResult(
                context.Registration.FailureStatus, $"The Data Protection keys cannot be loaded: {cause.Message}", failure));
        }
    }
}
