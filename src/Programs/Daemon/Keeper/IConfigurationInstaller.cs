using Membership.KeeperContract;
using Membership.Settings;

namespace Membership.Daemon.Keeper;

/// <summary>Writes to the configuration directory, which is read-only for the daemon. Each call has a timeout.</summary>
internal interface IConfigurationInstaller
{
    /// <summary>Checks, without changing anything, that files of this total size could be installed. Returns null or an error.</summary>
    Task<string?> CheckAsync(ManagedDirectory directory, long sizeBytes, CancellationToken cancellationToken);

    /// <summary>Returns the resources that are known to be unable to start here. Returns none if the keeper cannot tell.</summary>
    Task<IReadOnlyList<NotReadyResource>> CheckReadinessAsync(IReadOnlyList<KeeperCommand> targets, CancellationToken cancellationToken);

    /// <summary>Durably replaces the secrets, the configuration file and the installed version. Returns null or an error.</summary>
    /// <remarks>After an error or cancellation, each file is whole but may be old or new. A repeated call completes the work.</remarks>
    Task<string?> InstallAsync(
        ManagedDirectory directory, InstalledVersion version, ReadOnlyMemory<byte> file, IReadOnlyDictionary<string, byte[]> secrets,
        CancellationToken cancellationToken);

    /// <summary>Durably replaces the record of the secrets, and deletes those that leave it. Returns null or an error.</summary>
    Task<string?> InstallSecretsAsync(ManagedDirectory directory, InstalledSecrets record, CancellationToken cancellationToken);

    /// <summary>Durably replaces the key file with this name in the configuration directory. Returns null or an error.</summary>
    Task<string?> InstallKeysAsync(ManagedDirectory directory, string name, string content, CancellationToken cancellationToken);
}
