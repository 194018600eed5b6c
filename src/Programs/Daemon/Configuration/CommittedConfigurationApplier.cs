using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Quorum;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Configuration;

/// <summary>Hands the cluster's committed configuration (nodes, addresses, votes and timing) to the driver.</summary>
/// <param name="host">The ring thread.</param>
/// <param name="reload">Provides the keys.</param>
/// <param name="signals">Signals when the configuration may have changed.</param>
/// <param name="onApplied">Called with the active configuration after each check.</param>
/// <param name="logger">Logs each change.</param>
internal sealed class CommittedConfigurationApplier(
    RingHost host,
    ConfigurationDriver driver,
    ConfigurationReloader reload,
    ConfigurationSignals signals,
    Action<ClusterConfiguration> onApplied,
    ILogger logger)
{
    private static readonly TimeSpan WaitWarningDelay = TimeSpan.FromSeconds(3);

    private NodeText _waitReason = NodeText.Empty;
    private NodeText _loggedWaitReason = NodeText.Empty;
    private VoterSet? _loggedActiveVoterSet;

    private string Self => driver.Facts.Self.Name;

    /// <summary>Applies configuration changes until cancelled or until the ring thread stops.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await signals.Changes.WaitToReadAsync(cancellationToken))
            {
                while (signals.Changes.TryRead(out _)) await ApplyChangesAsync(cancellationToken);
                await LogWhyChangeIsPendingAsync(cancellationToken);
            }
        }
        catch (Exception stopped) when (stopped is OperationCanceledException or RingStoppedException)
        {
            // The daemon is shutting down.
        }
    }

    private async Task ApplyChangesAsync(CancellationToken cancellationToken)
    {
        var state = await host.QueryAsync(static ring => ring.Node.Configuration, cancellationToken);
        _waitReason = state.WaitExplanation;
        if (AgreedConfiguration.Parse(driver.Facts, state.Active, state.Upcoming, out var error) is not { } agreed)
        {
            Log.ConfigurationNotUnderstood(logger, Self, error);
            return;
        }

        if (_loggedActiveVoterSet is not null && _loggedActiveVoterSet != state.Active)
            Log.ConfigurationActivated(logger, Self, string.Join(", ", agreed.Settings.Nodes.Select(static node => node.Name)));
        _loggedActiveVoterSet = state.Active;
        await host.InvokeAsync(loop => driver.Follow(loop, agreed, reload.Keys), cancellationToken);
        onApplied(agreed.Settings);
    }

    /// <summary>
    /// Logs why the files have not taken effect, if that state persists. Nodes reload one after another, so every change passes through
    /// such a state briefly.
    /// </summary>
    private async Task LogWhyChangeIsPendingAsync(CancellationToken cancellationToken)
    {
        if (_waitReason.Equals(_loggedWaitReason)) return;
        if (!_waitReason.IsEmpty)
        {
            using var delay = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            delay.CancelAfter(WaitWarningDelay);
            try
            {
                await signals.Changes.WaitToReadAsync(delay.Token);
                return;
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                Log.ConfigurationNotApplied(logger, Self, _waitReason.Format(driver.Current.NameOf));
            }
        }

        _loggedWaitReason = _waitReason;
    }
}
