namespace Membership.ResourceTypes;

/// <summary>A container of podman, docker or systemd-nspawn.</summary>
internal sealed class ContainerDescriptor() : ResourceDescriptor<ContainerSettings>("container")
{
    public override bool HasOutput => true;

    public override bool IsService => true;

    public override bool CanProbe => true;

    public override bool CanAdopt => true;

    public override bool CanFreeze => true;

    public override string AddLocalFacts(string settings, LocalFacts facts) =>
        Change(settings, each => each with { Environment = facts.AddNamesTo(each.Environment) });

    public override string RemoveHealthCheck(string settings) => Change(settings, static parsed => parsed with { Health = null });

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, ContainerSettings settings) =>
        [ResourceClaim.Of(ClaimKind.InstanceName, Name, resource)];

    protected override ContainerSettings WithChecksOf(ContainerSettings settings, ContainerSettings? source) => settings with
    {
        CheckIntervalMs = source?.CheckIntervalMs ?? 0,
        CheckTimeoutMs = source?.CheckTimeoutMs ?? 0,
        ConfiguredStartTimeoutMs = source?.ConfiguredStartTimeoutMs,
        Health = source?.Health,
    };
}
