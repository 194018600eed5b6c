namespace Membership.Daemon.Configuration;

/// <summary>
/// The daemon module for live reconfiguration. It reloads the files on request and applies the configuration that the members commit.
/// </summary>
internal sealed class ReconfigurationModule(ReloadLoop reload, CommittedConfigurationApplier follower) : IDaemonModule
{
    public IEnumerable<Task> Start(CancellationToken cancellationToken) =>
        [reload.RunAsync(cancellationToken), follower.RunAsync(cancellationToken)];
}
