namespace Membership.ResourceTypes;

/// <summary>A systemd unit.</summary>
internal sealed class SystemdDescriptor() : ResourceDescriptor<SystemdSettings>("systemd")
{
    public override bool HasOutput => true;

    public override bool IsService => true;

    public override bool CanProbe => true;

    public override bool IsProbeCheap => true;

    public override bool CanAdopt => true;

    public override bool CanFreeze => true;

    public override bool HasGate => true;

    public override string RemoveHealthCheck(string settings) => Change(settings, static parsed => parsed with { Health = null });

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, SystemdSettings settings) =>
        [ResourceClaim.Of(ClaimKind.Unit, settings.Unit)];

    protected override SystemdSettings WithChecksOf(SystemdSettings settings, SystemdSettings? source) => settings with
    {
        CheckIntervalMs = source?.CheckIntervalMs ?? 0,
        CheckTimeoutMs = source?.CheckTimeoutMs ?? 0,
        ConfiguredStartTimeoutMs = source?.ConfiguredStartTimeoutMs,
        Health = source?.Health,
    };
}
