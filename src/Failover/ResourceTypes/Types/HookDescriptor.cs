namespace Membership.ResourceTypes;

/// <summary>A pair of commands that run when other resources start or stop on the node.</summary>
internal sealed class HookDescriptor() : ResourceDescriptor<HookSettings>("hook")
{
    public override string AddLocalFacts(string settings, LocalFacts facts) =>
        Change(settings, each =>
            (each.RunsOn(facts.NodeId) ? each : RemoveCommands(each)) with { Environment = facts.AddNamesTo(each.Environment) });

    public override bool IsNotification(string settings) => SettingsJson.TryRead<HookSettings>(settings) is { IsDetached: true };

    /// <remarks>What a command has set up stays in place until the other command runs, unless the hook only notifies.</remarks>
    public override bool CanBeForgotten(string settings) => SettingsJson.TryRead<HookSettings>(settings) is { IsDetached: true };

    /// <remarks>A notification takes new commands too. A restart would report a release, and its two commands would race.</remarks>
    protected override HookSettings WithChecksOf(HookSettings settings, HookSettings? source) => settings with
    {
        Started = settings.IsDetached ? source?.Started : settings.Started,
        Stopped = settings.IsDetached ? source?.Stopped : settings.Stopped,
        Faulted = source?.Faulted,
        OnStandby = source?.OnStandby ?? false,
        RunOn = settings.IsDetached ? source?.RunOn : settings.RunOn,
        StartTimeoutMs = source?.StartTimeoutMs,
        Health = source?.Health,
    };

    private static HookSettings RemoveCommands(HookSettings settings) =>
        settings with { Started = null, Stopped = null, Faulted = null, OnStandby = false, StartTimeoutMs = null, Health = null };
}
