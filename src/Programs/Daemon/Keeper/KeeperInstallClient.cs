using System.Net.Sockets;
using System.Text;
using Membership.KeeperContract;
using Membership.Settings;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Has the keeper install configuration files. Each request has its own connection, so it needs no <see cref="KeeperSession"/> and delays
/// no resource command.
/// </summary>
/// <param name="keeperDirectory">The directory that contains the keeper's socket.</param>
/// <param name="getKeyFiles">Returns the paths of the key files, which no secret may replace.</param>
/// <param name="launchKeeper">Called, by one thread at a time, when no keeper answers.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class KeeperInstallClient(
    string keeperDirectory, Func<IReadOnlyList<string>> getKeyFiles, Action launchKeeper, TimeProvider time) : IConfigurationInstaller
{
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan ReadinessTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan InstallTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromMilliseconds(100);

    private readonly Lock _launching = new();

    private static long Until => LeasePage.MonotonicNowNs + (long)InstallTimeout.TotalNanoseconds;

    public async Task<string?> CheckAsync(ManagedDirectory directory, long sizeBytes, CancellationToken cancellationToken) =>
        KeeperDirectory.CheckInstallSize(sizeBytes)
        ?? await RequestAsync(new KeeperCommand.CheckInstall(directory.ConfigurationFile, sizeBytes), CheckTimeout, cancellationToken);

    public async Task<IReadOnlyList<NotReadyResource>> CheckReadinessAsync(
        IReadOnlyList<KeeperCommand> targets, CancellationToken cancellationToken) =>
        targets.Count > 0
        && await ExchangeAsync([.. targets, new KeeperCommand.CheckReadiness()], ReadinessTimeout, cancellationToken)
            is KeeperEvent.Readiness readiness
            ? readiness.NotReady
            : [];

    public async Task<string?> InstallAsync(
        ManagedDirectory directory, InstalledVersion version, ReadOnlyMemory<byte> file, IReadOnlyDictionary<string, byte[]> secrets,
        CancellationToken cancellationToken)
    {
        if (KeeperDirectory.CheckInstallSize(file.Length + secrets.Values.Sum(static each => each.LongLength)) is { } error) return error;
        var install =
            new KeeperCommand.Install(directory.ConfigurationFile, version.Format(), file.ToArray(), secrets, getKeyFiles(), Until);
        return await RequestAsync(install, InstallTimeout, cancellationToken);
    }

    public Task<string?> InstallKeysAsync(ManagedDirectory directory, string name, string content, CancellationToken cancellationToken) =>
        RequestAsync(
            new KeeperCommand.InstallKeys(directory.ConfigurationFile, name, Encoding.UTF8.GetBytes(content), Until), InstallTimeout,
            cancellationToken);

    /// <summary>Has a running keeper close the configuration file to other users. Starts no keeper. Returns null or an error.</summary>
    public async Task<string?> RestrictAsync(string configurationFile, CancellationToken cancellationToken)
    {
        const string silence = "no keeper responds";
        if (!File.Exists(KeeperDirectory.GetSocketPath(keeperDirectory))) return silence;
        using var timer = new CancellationTokenSource(CheckTimeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            var response = await TryExchangeAsync([new KeeperCommand.RestrictConfiguration(configurationFile)], limit.Token);
            return response is KeeperEvent.InstallResult result ? result.Error : response?.DescribeAsError() ?? silence;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return silence;
        }
    }

    public Task<string?> InstallSecretsAsync(ManagedDirectory directory, InstalledSecrets record, CancellationToken cancellationToken) =>
        RequestAsync(
            new KeeperCommand.InstallSecrets(directory.ConfigurationFile, Encoding.UTF8.GetString(record.Format()), Until), InstallTimeout,
            cancellationToken);

    private async Task<string?> RequestAsync(KeeperCommand command, TimeSpan timeout, CancellationToken cancellationToken) =>
        await ExchangeAsync([command], timeout, cancellationToken) switch
        {
            KeeperEvent.InstallResult result => result.Error,
            null => $"the keeper in {keeperDirectory} did not respond within {(int)timeout.TotalSeconds} s. "
                + "Check that membership-keeper is running and that the disk with the configuration file responds.",
            var other => $"{other.DescribeAsError()}.",
        };

    /// <summary>Returns the first response, or null after the timeout.</summary>
    private async Task<KeeperEvent?> ExchangeAsync(KeeperCommand[] commands, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var timer = new CancellationTokenSource(timeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            KeeperEvent? response;
            while ((response = await TryExchangeAsync(commands, limit.Token)) is null)
            {
                lock (_launching) launchKeeper();
                await Task.Delay(ReconnectDelay, time, limit.Token);
            }

            return response;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Returns the response, or null if no keeper is listening or the keeper exited first.</summary>
    private async Task<KeeperEvent?> TryExchangeAsync(KeeperCommand[] commands, CancellationToken cancellationToken)
    {
        try
        {
            await using var link = await KeeperConnection.ConnectAsync(keeperDirectory, cancellationToken);
            // The write blocks if the keeper is frozen. If it fails, the keeper may still have rejected the request.
            foreach (var command in commands) await link.SendAsync(command, cancellationToken).AsTask().WaitAsync(cancellationToken);
            return await link.ReadAsync(cancellationToken).FirstOrDefaultAsync(cancellationToken);
        }
        catch (ArgumentOutOfRangeException)
        {
            return new KeeperEvent.InstallResult($"{keeperDirectory} is too long for a socket path. Choose another with --keeper-dir DIR.");
        }
        catch (SocketException)
        {
            return null;
        }
    }
}
