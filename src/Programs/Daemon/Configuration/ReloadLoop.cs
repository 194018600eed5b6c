using Membership.Daemon.Ring;
using Membership.Links;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Configuration;

/// <summary>Reloads the keys, roles and configuration on SIGHUP or on an operator's cluster-wide reload, and logs the result.</summary>
/// <param name="signals">Signals when to reload.</param>
/// <param name="reload">Reads and applies the files.</param>
/// <param name="logger">Logs the result.</param>
internal sealed class ReloadLoop(ConfigurationSignals signals, ConfigurationDriver driver, ConfigurationReloader reload, ILogger logger)
{
    /// <summary>Handles reload requests until cancelled or until the ring thread stops.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await signals.ReloadRequests.WaitToReadAsync(cancellationToken))
            {
                while (signals.ReloadRequests.TryRead(out _)) LogResult(await reload.ApplyAsync(ReadKeys(), cancellationToken));
            }
        }
        catch (Exception stopped) when (stopped is OperationCanceledException or RingStoppedException)
        {
            // The daemon is shutting down.
        }
    }

    /// <summary>
    /// Reads the key file independently of the configuration file, so that keys can be rotated while the configuration is being edited.
    /// </summary>
    private IReadOnlyList<ClusterKey>? ReadKeys()
    {
        var keys = ConfigurationFiles.ReadKeys(reload.KeyFilePath, out var errors);
        foreach (var error in errors) Log.KeysNotReloaded(logger, error.ToString());
        return keys;
    }

    private void LogResult(V1.ReloadResponse response)
    {
        foreach (var error in response.Mistakes) Log.ConfigurationReloadFailed(logger, error.Message);
        if (response.Mistakes.Count > 0) return;
        if (driver.Inspect().ReloadRefusal is { } edit)
        {
            Log.ConfigurationReloadFailed(logger, edit.ToString());
            return;
        }

        var file = reload.Offered.FilePath;
        var (restart, cluster) = (ListChangedSettings(response, needsRestart: true), ListChangedSettings(response, needsRestart: false));
        Log.ConfigurationReloaded(
            logger, file,
            cluster.Length == 0 ? "it matches the active configuration" : $"it differs from the active configuration: {cluster}");
        if (restart.Length > 0) Log.ConfigurationNeedsRestart(logger, file, restart);
    }

    private static string ListChangedSettings(V1.ReloadResponse response, bool needsRestart) =>
        string.Join(
            ", ",
            response.Differences
                .Where(difference =>
                    difference.NeedsRestart == needsRestart && !difference.What.StartsWith("api.roles.", StringComparison.Ordinal))
                .Select(static difference => difference.What));
}
