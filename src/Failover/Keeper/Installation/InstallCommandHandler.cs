using System.Threading.Channels;
using Membership.Keeper.Mounts;
using Membership.KeeperContract;

namespace Membership.Keeper.Installation;

/// <summary>Runs installation commands one at a time on a dedicated thread, so that a hung disk delays no resource and no lease.</summary>
internal sealed class InstallCommandHandler(KeeperLog log, TimeProvider time)
{
    private static readonly TimeSpan DiskTimeout = TimeSpan.FromSeconds(25);

    private readonly BlockingCalls _calls = new(time);

    public Task HandleAsync(KeeperCommand.CheckInstall check, ChannelWriter<KeeperEvent> events) =>
        RunAsync(() => ConfigurationInstallation.Check(check), events);

    public Task HandleAsync(KeeperCommand.Install install, ChannelWriter<KeeperEvent> events) =>
        RunAsync(() => ConfigurationInstallation.Run(install, log.WriteLine), events);

    public Task HandleAsync(KeeperCommand.InstallKeys keys, ChannelWriter<KeeperEvent> events) =>
        RunAsync(() => ConfigurationInstallation.ReplaceKeys(keys), events);

    public Task HandleAsync(KeeperCommand.RestrictConfiguration restrict, ChannelWriter<KeeperEvent> events) =>
        RunAsync(() => ConfigurationInstallation.Restrict(restrict), events);

    public Task HandleAsync(KeeperCommand.InstallSecrets secrets, ChannelWriter<KeeperEvent> events) =>
        RunAsync(() => ConfigurationInstallation.ReplaceSecrets(secrets, log.WriteLine), events);

    private async Task RunAsync(Action work, ChannelWriter<KeeperEvent> events)
    {
        try
        {
            events.TryWrite(await _calls.RunAsync("the configuration directory", Run, DiskTimeout, CancellationToken.None));
        }
        catch (ResourceException failure)
        {
            events.TryWrite(new KeeperEvent.InstallResult(SingleLineText.Sanitize(failure.Message)));
        }

        KeeperEvent.InstallResult Run()
        {
            work();
            return new KeeperEvent.InstallResult(null);
        }
    }
}
