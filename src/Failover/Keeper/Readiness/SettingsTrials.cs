using System.Threading.Channels;
using Membership.Keeper.Containers;
using Membership.Keeper.HealthChecks;
using Membership.Keeper.Mounts;
using Membership.Keeper.Output;
using Membership.Keeper.Resources;
using Membership.Keeper.Systemd;
using Membership.KeeperContract;

namespace Membership.Keeper.Readiness;

/// <summary>Tries settings that are not in effect yet. No run learns of the result. Thread-safe.</summary>
internal sealed class SettingsTrials(KeeperServices services)
{
    private readonly OutputFolders _folders = new(services.Directory, services.Time);
    private long _lastNumber;

    public Task HandleAsync(KeeperCommand.TryChecks command, ChannelWriter<KeeperEvent> events) =>
        ReportAsync(command.Targets, target => RunCheckAsync(target, command.LimitMs), events);

    public Task HandleAsync(KeeperCommand.TryMountPoints command, ChannelWriter<KeeperEvent> events) => ReportAsync(
        command.Targets, target => Task.FromResult(MountPoint.FindError(MountSettings.Parse(target.Settings).At, services.Directory)),
        events);

    public Task HandleAsync(KeeperCommand.TryImages command, ChannelWriter<KeeperEvent> events) =>
        ReportAsync(command.Targets, target => FindUncoveredVolumeAsync(target, TimeSpan.FromMilliseconds(command.LimitMs)), events);

    private static async Task ReportAsync(
        IReadOnlyList<KeeperCommand.AddScanTarget> targets, Func<KeeperCommand.AddScanTarget, Task<string?>> findFailure,
        ChannelWriter<KeeperEvent> events)
    {
        // A trial may block on a file system.
        var failures = await Task.WhenAll(targets.Select(target => Task.Run(async () =>
            await TryAsync(target) is { } reason
                ? new FailedTrial(target.Name, new SecretScanner(RunSecrets.Read(target.Settings)).HideInMessage(reason))
                : null)));
        events.TryWrite(new KeeperEvent.Tried([.. failures.OfType<FailedTrial>()]));

        async Task<string?> TryAsync(KeeperCommand.AddScanTarget target)
        {
            try
            {
                return await findFailure(target);
            }
            catch (ResourceException e)
            {
                return e.Message;
            }
        }
    }

    private async Task<string?> FindUncoveredVolumeAsync(KeeperCommand.AddScanTarget target, TimeSpan limit)
    {
        var settings = ContainerSettings.Parse(target.Settings);
        try
        {
            using var pipe = _folders.OpenForCommand($"trial-{Interlocked.Increment(ref _lastNumber)}");
            var declared = await new ContainerEngine(settings.GetProgram(), pipe, services.Children, SystemdService.QueryMarker, null)
                .FindDeclaredVolumesAsync(settings.Image, limit, CancellationToken.None);
            return new ImageVolumes(settings, target.Name, services.Directory).ListUncovered(declared ?? []).FirstOrDefault() is { } path
                ? $"its image declares the volume {path}, which would start empty on each node. Add SOURCE:{path} to volumes, with the "
                  + $"directory or volume for that data. For scratch space, add --tmpfs={path} to arguments."
                : null;
        }
        catch (ResourceException)
        {
            return null;   // Nothing is known about the image. The readiness check reports a missing engine.
        }
    }

    private async Task<string?> RunCheckAsync(KeeperCommand.AddScanTarget target, int limitMs)
    {
        if (ResourceCommonSettings.Parse(target.Settings) is not { Health: { } health } settings) return null;
        var id = $"trial-{Interlocked.Increment(ref _lastNumber)}";
        var check = health.Command is { } command
            ? new CommandCheck(
                command, settings, $"MEMBERSHIP_CHECK={id}@{services.Directory}", services.Children, () => _folders.OpenForCommand(id),
                services.Time)
            : ResourceFactory.CreateNetworkCheck(health, services.Time);
        var monitor = new HealthMonitor(
            check, health with { ConfiguredTimeoutMs = Math.Min(health.TimeoutMs, limitMs) }, services.Time,
            text => services.Log.WriteLine($"{target.Name}: {text}"));
        var failure = await monitor.CheckOnceAsync(CancellationToken.None);
        await check.CleanUpAsync();
        return failure is null ? null : $"{check.Target} failed: {failure.Result}";
    }
}
