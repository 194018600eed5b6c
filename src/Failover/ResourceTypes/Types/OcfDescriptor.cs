namespace Membership.ResourceTypes;

/// <summary>Anything that an OCF resource agent manages.</summary>
internal sealed class OcfDescriptor() : ResourceDescriptor<OcfSettings>("ocf")
{
    public override bool HasOutput => true;

    public override bool CanProbe => true;

    public override bool CanAdopt => true;

    public override bool AwaitsStopAfterFailure => true;

    public override bool IsExclusiveByDefault => true;

    public override bool CanHaveRoles => true;

    public override bool ReadsClusterState => true;

    public override string AddLocalFacts(string settings, LocalFacts facts) =>
        Change(settings, each => each with { Environment = facts.AddNamesTo(each.Environment), Copy = facts.FindClonePosition() });

    public override bool EndsWithDaemon(string settings) => SettingsJson.TryRead<OcfSettings>(settings) is { Agent: "membership:dlm" };

    public override bool StopsByProgram => true;

    public override string RemoveHealthCheck(string settings) => Change(settings, static parsed => parsed with { Health = null });

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, OcfSettings settings) =>
    [
        ResourceClaim.Of(ClaimKind.InstanceName, settings.Agent, resource),
        .. settings.FindEquivalentMount()?.ListClaims() ?? settings.FindEquivalentAddress()?.ListClaims() ?? [],
    ];

    protected override OcfSettings WithChecksOf(OcfSettings settings, OcfSettings? source) => settings with
    {
        CheckIntervalMs = source?.CheckIntervalMs,
        CheckTimeoutMs = source?.CheckTimeoutMs,
        StartTimeoutMs = source?.StartTimeoutMs,
        StopTimeoutMs = source?.StopTimeoutMs,
        CheckLevel = source?.CheckLevel,
        Health = source?.Health,
    };
}
