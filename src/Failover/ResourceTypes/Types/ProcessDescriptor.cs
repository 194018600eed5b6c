namespace Membership.ResourceTypes;

/// <summary>A program in the foreground. It cannot be probed, because other instances of the program look the same.</summary>
internal sealed class ProcessDescriptor() : ResourceDescriptor<ProcessSettings>("process")
{
    public override bool HasOutput => true;

    public override bool IsService => true;

    public override bool CanFreeze => true;

    public override string AddLocalFacts(string settings, LocalFacts facts) =>
        Change(settings, each => each with { Environment = facts.AddNamesTo(each.Environment) });

    protected override IEnumerable<ResourceClaim> ListOwnClaims(string resource, ProcessSettings settings) =>
        [ResourceClaim.Of(ClaimKind.Command, settings.Command)];

    protected override ProcessSettings WithChecksOf(ProcessSettings settings, ProcessSettings? source) => settings with
    {
        Check = source?.Check,
        ConfiguredCheckIntervalMs = source?.ConfiguredCheckIntervalMs,
        ConfiguredCheckTimeoutMs = source?.ConfiguredCheckTimeoutMs,
        ConfiguredStartTimeoutMs = source?.ConfiguredStartTimeoutMs,
        Health = source?.Health,
    };
}
