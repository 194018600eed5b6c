namespace Membership.ResourceTypes;

/// <summary>A mounted file system.</summary>
internal sealed class MountDescriptor() : ResourceDescriptor<MountSettings>("mount")
{
    public override bool CanProbe => true;

    public override bool IsProbeCheap => true;

    public override bool CanAdopt => true;

    public override bool AwaitsStopAfterFailure => true;

    public override bool IsExclusiveByDefault => true;

    public override bool SharesLocks(string settings) => SettingsJson.TryRead<MountSettings>(settings) is { IsClusterFileSystem: true };

    public override bool ServesNothingAlone => true;

    public override string RemoveHealthCheck(string settings) => Change(settings, static parsed => parsed with { Health = null });

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, MountSettings settings) => settings.ListClaims();

    protected override MountSettings WithChecksOf(MountSettings settings, MountSettings? source) => settings with
    {
        CheckIntervalMs = source?.CheckIntervalMs ?? 0,
        CheckTimeoutMs = source?.CheckTimeoutMs ?? 0,
        ConfiguredStartTimeoutMs = source?.ConfiguredStartTimeoutMs,
        Health = source?.Health,
    };
}
