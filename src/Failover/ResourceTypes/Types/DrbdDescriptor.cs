namespace Membership.ResourceTypes;

/// <summary>A DRBD device. It is not probed, because a copy's start makes the device secondary.</summary>
internal sealed class DrbdDescriptor() : ResourceDescriptor<DrbdSettings>("drbd")
{
    public override bool KeepsInSyncSet => true;

    public override bool AwaitsStopAfterFailure => true;

    public override bool IsExclusiveByDefault => true;

    public override bool CanHaveRoles => true;

    public override bool IsMirroredPair => true;

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, DrbdSettings settings) =>
        [ResourceClaim.Of(ClaimKind.Device, Name, settings.Resource)];
}
