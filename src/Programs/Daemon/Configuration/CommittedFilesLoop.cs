using Membership.Daemon.Configuration.Install;
using Membership.Daemon.Views;

namespace Membership.Daemon.Configuration;

/// <summary>Creates and deletes the copy from which the daemon starts. Polls, because opting in or out sends no signal.</summary>
internal sealed class CommittedFilesLoop(DaemonContext node, ConfigurationFiles source, ConfigurationReloader reload, TimeProvider time)
    : IDaemonModule
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private string? _loggedError;

    public IEnumerable<Task> Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Records the keys after a reload has changed them.</summary>
    public void SaveKeys() => Try(() => source.SaveKeys(() => reload.Keys));

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(Interval, time);
        try
        {
            while (true)
            {
                // The first write waits for the first tick too, so that a hung disk cannot delay the start of other modules.
                await timer.WaitForNextTickAsync(cancellationToken);
                Try(() => source.Follow(
                    reload.Offered.FileContent, () => reload.Keys, node.QuorumHistory.Current?.State.IsQuorate == true));
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The daemon is shutting down.
        }
    }

    private void Try(Action write)
    {
        try
        {
            write();
            _loggedError = null;
        }
        catch (Exception error) when (BundleStore.IsFileError(error))
        {
            if (error.Message != _loggedError) Log.StateDirectoryWarning(node.Logger, node.StateDirectory, error.Message);
            _loggedError = error.Message;
        }
    }
}
