using Membership.Client.Replicas;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;

namespace Membership.AspNetCore.Caching;

/// <summary>Validates the <see cref="MembershipCacheOptions"/> of every name.</summary>
internal sealed class CacheOptionsValidation : IValidateOptions<MembershipCacheOptions>
{
    public static void Register(IServiceCollection services) => services.AddOptions()
        .TryAddEnumerable(ServiceDescriptor.Singleton<IValidateOptions<MembershipCacheOptions>, CacheOptionsValidation>());

    public ValidateOptionsResult Validate(string? name, MembershipCacheOptions options)
    {
        var result = new ValidateOptionsResultBuilder();
        if (options.SizeLimit < MembershipCacheOptions.SizeLimitMin) result.AddError("SizeLimit must be at least 2 MiB.");
        if (options.Timeout is not { Ticks: > 0, TotalDays: <= 1 }) result.AddError("Timeout must be positive and at most a day.");
        if (options.AbandonAfter < TimeSpan.Zero) result.AddError("AbandonAfter must not be negative.");
        if (options.MinimumReplicas is < 1 or > ReplicaLimits.ReplicasMax) result.AddError("MinimumReplicas must be 1 to 16.");
        return result.Build();
    }
}
