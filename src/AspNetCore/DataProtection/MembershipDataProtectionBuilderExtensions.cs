using Membership.AspNetCore.DataProtection;
using Membership.Client.Replicas;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;

namespace Microsoft.AspNetCore.DataProtection;

/// <summary>Shares the keys of Data Protection through the cluster.</summary>
public static class MembershipDataProtectionBuilderExtensions
{
    /// <summary>Stores the key ring in checkpoints, which survive a power loss and are hidden from the role <c>read</c>.</summary>
    /// <remarks>
    /// Every client with the role <c>app</c> can read the keys, unless they are also encrypted, as by <c>ProtectKeysWithCertificate</c>.
    /// Call <c>SetApplicationName</c> if the instances have different content roots. The readiness check is named
    /// <c>membership-key-ring</c>. Also calls <c>AddMembership</c>.
    /// </remarks>
    /// <param name="builder">The builder of Data Protection.</param>
    /// <param name="name">Applications that use the same name share the key ring. 1 to 200 bytes of UTF-8.</param>
    public static IDataProtectionBuilder PersistKeysToMembership(this IDataProtectionBuilder builder, string name = "default")
    {
        ArgumentNullException.ThrowIfNull(builder);
        ReplicaNames.Validate(name);
        KeyRingHealthCheck.Register(builder.Services);
        builder.Services.AddOptions<KeyManagementOptions>().Configure<IServiceProvider>(
            (options, provider) => options.XmlRepository = CheckpointKeyRepository.Create(provider, name));
        return builder;
    }
}
