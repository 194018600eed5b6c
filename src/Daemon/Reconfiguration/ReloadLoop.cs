using Membership.Daemon.Ring;
using Membership.Links;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Reconfiguration;

/// <summary>Reloads the keys, roles and configuration on SIGHUP or on an operator's cluster-wide reload, and logs the result.</summary>
/// <param name="feed">Signals when to reload.</param>
/// <param name="reload">Reads and applies the files.</param>
/// <param name="logger">Logs the result.</param>
internal sealed class ReloadLoop(ConfigurationFeed feed, ConfigurationReload reload, ILogger logger)
{
    /// <summary>Handles reload requests until cancelled or until the ring thread stops.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await feed.Reads.WaitToReadAsync(cancellationToken))
            {
                while (feed.Reads.TryRead(out _)) Tell(await reload.ApplyAsync(ReadKeys(), cancellationToken));
            }
        }
        catch (Exception ends) when (ends is OperationCanceledException or RingStoppedException)
        {
            // The daemon is shutting down.
        }
    }

    /// <summary>Reads the key file independently of the configuration file, so that keys can be rotated while the configuration is being edited.</summary>
    private IReadOnlyList<ClusterKey>? ReadKeys()
    {
        var keys = ConfigurationReload.ReadKeys(reload.KeysFrom, out var mistakes);
        foreach (var mistake in mistakes) Log.KeysNotReloaded(logger, mistake.ToString());
        return keys;
    }

    private void Tell(V1.ReloadResponse read)
    {
        foreach (var mistake in read.Mistakes) Log.ConfigurationNotRead(logger, mistake.Message);
        if (read.Mistakes.Count > 0) return;
        var file = reload.File.File;
        var (restart, cluster) = (Names(read, needsRestart: true), Names(read, needsRestart: false));
        Log.ConfigurationRead(logger, file, cluster.Length == 0 ? "it matches the active configuration" : $"it differs from the active configuration: {cluster}");
        if (restart.Length > 0) Log.ConfigurationNeedsRestart(logger, file, restart);
    }

    private static string Names(V1.ReloadResponse read, bool needsRestart) =>
        string.Join(", ", read.Differences.Where(difference => difference.NeedsRestart == needsRestart && !difference.What.StartsWith("api.roles.", StringComparison.Ordinal)).Select(static difference => difference.What));
}
