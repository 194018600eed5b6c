namespace Membership.ResourceTypes;

/// <summary>A virtual IP.</summary>
internal sealed class IpDescriptor() : ResourceDescriptor<IpSettings>("ip")
{
    public override bool CanProbe => true;

    public override bool IsProbeCheap => true;

    public override bool IsSilencedByKernel => true;

    public override bool IsAddress => true;

    public override bool ServesNothingAlone => true;

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, IpSettings settings) => settings.ListClaims();

    protected override IpSettings WithChecksOf(IpSettings settings, IpSettings? source) => settings with
    {
        StartTimeoutMs = source?.StartTimeoutMs,
        Health = source?.Health,
    };
}
