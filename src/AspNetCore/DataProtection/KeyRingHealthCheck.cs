using System.Security.Cryptography;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Membership.AspNetCore.DataProtection;

/// <summary>Reports whether a key can be used. Once the key ring is loaded, that no longer depends on the cluster.</summary>
internal sealed class KeyRingHealthCheck(IDataProtectionProvider protection) : IHealthCheck
{
    private const string Name = "membership-key-ring";

    /// <summary>A load blocks for as long as the daemon is silent. The check then repeats its last answer.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(250);

    private readonly Lock _gate = new();
    private Task<Exception?>? _attempt;
    private volatile Exception? _failure;
    private volatile bool _isLoaded;

    public static void Register(IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(KeyRingHealthCheck))) return;
        services.AddMembership().AddSingleton<KeyRingHealthCheck>().AddHealthChecks().Add(new HealthCheckRegistration(
            Name, static provider => provider.GetRequiredService<KeyRingHealthCheck>(), null,
            [MembershipServiceCollectionExtensions.ReadyTag]));
    }

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        Task<Exception?> attempt;
        lock (_gate) attempt = _attempt = _attempt is { IsCompleted: false } ? _attempt : Task.Run(TryProtect, CancellationToken.None);
        await ((Task)attempt.WaitAsync(Patience, cancellationToken)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (attempt.IsCompleted) _isLoaded = (_failure = await attempt.ConfigureAwait(false)) is null;
        string obstacle = (_failure?.InnerException ?? _failure) is { } cause ? $"cannot be loaded: {cause.Message}" : "are being loaded.";
        return _isLoaded
            ? HealthCheckResult.Healthy("The Data Protection keys are loaded.")
            : new HealthCheckResult(context.Registration.FailureStatus, $"The Data Protection keys {obstacle}", _failure);
    }

    private Exception? TryProtect()
    {
        try
        {
            protection.CreateProtector(Name).Protect([0]);
            return null;
        }
        catch (CryptographicException failure)
        {
            return failure;
        }
    }
}
