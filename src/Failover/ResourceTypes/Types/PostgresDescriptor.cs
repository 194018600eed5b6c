namespace Membership.ResourceTypes;

/// <summary>A PostgreSQL database. It is not probed, because a copy's start makes any server on its data a standby.</summary>
internal sealed class PostgresDescriptor() : ResourceDescriptor<PostgresSettings>("postgresql")
{
    public override bool HasOutput => true;

    public override bool KeepsInSyncSet => true;

    public override bool MarksBranch => true;

    public override bool CanHaveRoles => true;

    public override bool HasReadableSecondaries => true;

    public override string AddLocalFacts(string settings, LocalFacts facts) => Change(
        settings,
        each => each with { NodeId = facts.NodeId, StateId = facts.GetStateId(), SecretFile = facts.ResolvePath(each.SecretFile) });

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, PostgresSettings settings) =>
        [ResourceClaim.Of(ClaimKind.DataDirectory, settings.Data)];
}
